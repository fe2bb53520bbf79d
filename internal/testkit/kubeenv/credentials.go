package kubeenv

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	certificateFile = "server.crt"
	keyFile         = "server.key"
	tokensFile      = "tokens.csv"
)

// Rule is a rule of an RBAC Role.
type Rule struct {
	APIGroups     []string `json:"apiGroups"`
	Resources     []string `json:"resources"`
	Verbs         []string `json:"verbs"`
	ResourceNames []string `json:"resourceNames,omitempty"`
}

// Account is a service account with a token.
type Account struct {
	User       string // system:serviceaccount:NAMESPACE:NAME
	Namespace  string
	Token      string
	Kubeconfig string // file whose context has the account's namespace
}

// ServiceAccount creates a service account if it is missing and issues a token for it. With rules,
// it also applies a Role and a RoleBinding that have the account's name. The API server takes
// a moment to notice a change of either.
func (e *Env) ServiceAccount(ctx context.Context, namespace, name string, rules ...Rule) (Account, error) {
	manifests := fmt.Sprintf("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: %q}\n", name)
	if len(rules) > 0 {
		encoded, err := json.Marshal(rules)
		if err != nil {
			return Account{}, err
		}
		manifests += fmt.Sprintf(roleAndBinding, name, namespace, encoded)
	}
	if err := e.Apply(ctx, namespace, manifests); err != nil {
		return Account{}, err
	}
	return e.issueToken(ctx, namespace, name)
}

func (e *Env) issueToken(ctx context.Context, namespace, name string) (Account, error) {
	var issued struct{ Status struct{ Token string } }
	request := map[string]any{"spec": map[string]any{"expirationSeconds": 24 * 3600}}
	if err := e.Do(ctx, http.MethodPost, "/api/v1/namespaces/"+namespace+"/serviceaccounts/"+name+"/token", request, &issued); err != nil {
		return Account{}, err
	}
	kubeconfig, err := e.writeKubeconfig(e.URL, namespace, issued.Status.Token)
	return Account{User: "system:serviceaccount:" + namespace + ":" + name, Namespace: namespace, Token: issued.Status.Token, Kubeconfig: kubeconfig}, err
}

const roleAndBinding = `---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: %[1]q}
rules: %[3]s
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: %[1]q}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: %[1]q}
subjects: [{kind: ServiceAccount, name: %[1]q, namespace: %[2]q}]
`

// Admin returns the administrator's credentials with a kubeconfig whose context has a namespace.
func (e *Env) Admin(namespace string) (Account, error) {
	kubeconfig, err := e.writeKubeconfig(e.URL, namespace, e.token)
	return Account{User: "admin", Namespace: namespace, Token: e.token, Kubeconfig: kubeconfig}, err
}

func (e *Env) writeKubeconfig(url, namespace, token string) (string, error) {
	path := e.path("kubeconfig-" + strings.ToLower(rand.Text()[:10]))
	config := fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: %q}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`, namespace, url, e.path(certificateFile), token)
	return path, os.WriteFile(path, []byte(config), 0o600)
}

// writeCredentials writes the administrator's token and a self-signed certificate. The key of the
// certificate also signs the tokens of service accounts.
func (e *Env) writeCredentials() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kube-apiserver"}, IPAddresses: []net.IP{net.ParseIP(e.host)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 1, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	certificateDER, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return err
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	certificatePEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificateDER})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificatePEM)
	e.certificate = tls.Certificate{Certificate: [][]byte{certificateDER}, PrivateKey: key}
	e.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	return errors.Join(
		os.WriteFile(e.path(certificateFile), certificatePEM, 0o600),
		os.WriteFile(e.path(keyFile), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}), 0o600),
		os.WriteFile(e.path(tokensFile), []byte(e.token+",admin,1,system:masters\n"), 0o600))
}
