//go:build kubernetes

package chart

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"kaas/internal/testkit/kubeenv"
)

const (
	azureClient = "11111111-1111-1111-1111-111111111111"
	azureTenant = "22222222-2222-2222-2222-222222222222"
)

// inAzure returns the values of a release that is being restored, with further fields of objectStorage.
func inAzure(fields string) string {
	return "restore: {enabled: true}\nobjectStorage: {url: 'azblob://backups/shop', " + fields + "}\n"
}

var (
	azureSAS = inAzure(`credentialsSecret: s, caSecret: authority, endpoint: 'https://blob.example.test',
  azure: {account: acme, credentialsKey: AZURE_STORAGE_SAS_TOKEN}`)
	azureIdentity = inAzure(`serviceAccountAnnotations: {team: a},
  azure: {account: acme, workloadIdentity: {clientId: ` + azureClient + `, tenantId: ` + azureTenant + `}}`)
)

// bucketAccess lists the variables and the label with which a pod opens a bucket.
func bucketAccess(pod corev1.PodTemplateSpec) []string {
	var access []string
	for _, variable := range pod.Spec.Containers[0].Env {
		prefix, _, _ := strings.Cut(variable.Name, "_")
		if prefix != "AZURE" && prefix != "AWS" && prefix != "SSL" {
			continue
		}
		if from := variable.ValueFrom; from != nil {
			variable.Value = from.SecretKeyRef.Name + "/" + from.SecretKeyRef.Key
		}
		access = append(access, variable.Name+"="+variable.Value)
	}
	if pod.Labels["azure.workload.identity/use"] == "true" {
		access = append(access, "the identity of "+pod.Spec.ServiceAccountName)
	}
	return access
}

func TestAzureReachesThePodsThatOpenTheBucket(t *testing.T) {
	const account = "AZURE_STORAGE_ACCOUNT=acme"
	for values, want := range map[string][]string{
		inAzure("credentialsSecret: s, azure: {account: acme}"): {
			account, "AZURE_STORAGE_KEY=s/AZURE_STORAGE_KEY",
		},
		inAzure("credentialsSecret: s, azure: {credentialsKey: AZURE_STORAGE_CONNECTION_STRING}"): {
			"AZURE_STORAGE_CONNECTION_STRING=s/AZURE_STORAGE_CONNECTION_STRING",
		},
		inAzure("azure: {account: acme}") + "broker: {env: [{name: AZURE_STORAGE_KEY, value: k}]}": {
			account, "AZURE_STORAGE_KEY=k",
		},
		azureSAS: {
			account, "AZURE_STORAGE_SERVICE_ENDPOINT=https://blob.example.test",
			"AZURE_STORAGE_SAS_TOKEN=s/AZURE_STORAGE_SAS_TOKEN", "SSL_CERT_FILE=/etc/kaas-bucket-ca/ca.crt",
		},
		azureIdentity: {account, "the identity of kaas-broker"},
	} {
		text := template(t, values)
		checkLines(t, "the brokers of "+values, bucketAccess(podOf(t, text, "StatefulSet")), want...)
		checkLines(t, "the Job of "+values, bucketAccess(podOf(t, text, "Job")), want...)
		checkLines(t, "the operator of "+values, bucketAccess(podOf(t, text, "Deployment")))

		text = template(t, values, "--set", "objectStorage.url=,restore.url=azblob://backups/shop,restore.copy=true")
		checkLines(t, "the drill of "+values, bucketAccess(podOf(t, text, "Job")), want...)
	}
}

func TestAzureWorkloadIdentity(t *testing.T) {
	text := template(t, azureIdentity)
	var got []string
	for _, account := range kubeenv.Objects[corev1.ServiceAccount](t, text, "ServiceAccount") {
		got = append(got, fmt.Sprint(account.Name, " ", account.Annotations))
	}
	checkLines(t, "the service accounts", got,
		"kaas-broker map[azure.workload.identity/client-id:"+azureClient+
			" azure.workload.identity/tenant-id:"+azureTenant+" team:a]",
		"kaas-operator map[]")

	other := template(t, strings.Replace(azureIdentity, azureClient, azureTenant, 1))
	for _, kind := range []string{"StatefulSet", "Job"} {
		if maps.Equal(podOf(t, text, kind).Annotations, podOf(t, other, kind).Annotations) {
			t.Errorf("another identity does not replace the pods of the %s", kind)
		}
	}
}

func TestRefusedValuesOfAzure(t *testing.T) {
	const (
		secret     = "credentialsSecret: s, "
		identity   = "azure: {account: acme, workloadIdentity: {clientId: " + azureClient + "}}, "
		tenant     = "azure: {workloadIdentity: {tenantId: " + azureTenant + "}}"
		connection = "azure: {account: acme, credentialsKey: AZURE_STORAGE_CONNECTION_STRING}"
		annotation = "serviceAccountAnnotations: {azure.workload.identity/client-id: x}"
	)
	checkRefusals(t, chart, map[string]string{
		inAzure(secret):                    "needs objectStorage.azure.account",
		inAzure("azure: {account: acme}"):  "needs credentials",
		inAzure("azure: {account: Acme}"):  "/objectStorage/azure/account",
		inAzure(secret + identity):         "remove one",
		inAzure(tenant):                    "needs clientId",
		inAzure(connection):                "needs objectStorage.credentialsSecret",
		inAzure(secret + connection):       "remove objectStorage.azure.account",
		inAzure(identity + annotation):     "it follows from objectStorage.azure.workloadIdentity",
		inAzure(identity + "region: west"): "region does not apply",

		inAzure(identity + "endpoint: 'https://example.test?sig=x'"):   "cannot have a query",
		"objectStorage: {url: 'azblob://acme.example.test/backups'}":   "/objectStorage/url",
		"objectStorage: {url: 's3://backups', azure: {account: acme}}": "of the form azblob://",

		// These come from the templates, because the schema's error would print the SAS.
		"objectStorage: {url: 'azblob://backups?sig=x'}":             "objectStorage.url cannot have a query",
		"objectStorage: {url: 'https://example.test/backups?sig=x'}": "objectStorage.url cannot have a query",
		"restore: {url: 'azblob://backups/a?sig=x'}":                 "restore.url cannot have a query",

		withBucket + "restore: {enabled: true, copy: true, url: 'azblob://backups'}": "both azblob://",
	})
}
