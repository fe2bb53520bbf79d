package azurestore

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// The variables have the names of the Azure CLI and of the webhook for workload identity.
const (
	accountVariable    = "AZURE_STORAGE_ACCOUNT"
	endpointVariable   = "AZURE_STORAGE_SERVICE_ENDPOINT"
	connectionVariable = "AZURE_STORAGE_CONNECTION_STRING"
	keyVariable        = "AZURE_STORAGE_KEY"
	sasVariable        = "AZURE_STORAGE_SAS_TOKEN"
	identityVariable   = "AZURE_FEDERATED_TOKEN_FILE"
)

// settings is what the environment says. No error repeats a value that it refuses, because a secret
// may have been put into the wrong variable.
type settings struct {
	account, endpoint string
	// source is the variable that provides the credentials, and credential is its value.
	source, credential string
}

// readSettings takes the first credentials that are set. The SDK's default chain would go on to ask
// a metadata address and to run programs, and report a forgotten key as their failures.
func readSettings() settings {
	s := settings{account: variable(accountVariable), endpoint: variable(endpointVariable)}
	for _, name := range []string{connectionVariable, keyVariable, sasVariable, identityVariable} {
		if value := variable(name); value != "" {
			s.source, s.credential = name, value
			break
		}
	}
	return s
}

// variable drops the newline with which a Secret that was made from a file ends.
func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// addressVariables names the variables that decide where requests go.
func (s settings) addressVariables() string {
	switch {
	case s.source == connectionVariable:
		return connectionVariable
	case s.endpoint != "":
		return accountVariable + " and " + endpointVariable
	}
	return accountVariable
}

// credentialVariables names the variables to check when the server rejects the credentials.
func (s settings) credentialVariables() string {
	switch s.source {
	case connectionVariable:
		return connectionVariable
	case identityVariable:
		return accountVariable + ", " + clientVariable + " and " + tenantVariable
	}
	return accountVariable + " and " + s.source
}

func (s settings) newClient(name string, common policy.ClientOptions) (*container.Client, error) {
	options := &container.ClientOptions{ClientOptions: common}
	options.PerCallPolicies = []policy.Policy{startFromPolicy{}}
	if s.source == connectionVariable {
		return clientFromConnectionString(s.credential, name, options)
	}
	service, err := s.serviceURL()
	if err != nil {
		return nil, err
	}
	address := service + "/" + name
	switch s.source {
	case keyVariable:
		key, err := container.NewSharedKeyCredential(s.account, s.credential)
		if err != nil {
			return nil, fmt.Errorf("%s is not base64; set it to an access key of the account", keyVariable)
		}
		return container.NewClientWithSharedKeyCredential(address, key, options)
	case sasVariable:
		query, err := url.ParseQuery(strings.TrimPrefix(s.credential, "?"))
		if err != nil || !query.Has("sig") || strings.Contains(s.credential, "://") {
			return nil, fmt.Errorf("%s is no SAS token; set it to the part of a SAS URL after the ?", sasVariable)
		}
		return container.NewClientWithNoCredential(address+"?"+query.Encode(), options)
	case identityVariable:
		if !strings.HasPrefix(address, "https://") {
			return nil, fmt.Errorf("workload identity needs https:// in %s", endpointVariable)
		}
		identity, err := newIdentity(s.credential, common)
		if err != nil {
			return nil, err
		}
		return container.NewClient(address, identity, options)
	}
	return nil, fmt.Errorf("there are no Azure credentials; set %s, %s or %s, or give the pod a workload identity",
		keyVariable, sasVariable, connectionVariable)
}

func (s settings) serviceURL() (string, error) {
	needsAccount := s.endpoint == "" || s.source == keyVariable
	if needsAccount && !regexp.MustCompile(`^[a-z0-9]{3,24}$`).MatchString(s.account) {
		return "", fmt.Errorf("set %s to the storage account's name, which has 3 to 24 lower-case letters and digits",
			accountVariable)
	}
	if s.endpoint == "" {
		return "https://" + s.account + ".blob.core.windows.net", nil
	}
	if !isWebAddress(s.endpoint) || strings.ContainsAny(s.endpoint, "?#") {
		return "", fmt.Errorf("%s must have the form https://host or http://host:port/account, without a SAS",
			endpointVariable)
	}
	return strings.TrimRight(s.endpoint, "/"), nil
}

func clientFromConnectionString(text, name string, options *container.ClientOptions) (*container.Client, error) {
	client, err := container.NewClientFromConnectionString(text, name, options)
	if err == nil && !isWebAddress(client.URL()) {
		err = errors.New("its endpoint is no http:// or https:// address")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", connectionVariable, err)
	}
	return client, nil
}

func isWebAddress(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
}
