package strimzi

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"kaas/auth"
	"kaas/meta"
)

func (r *resource) convertUser(user *meta.KafkaUser) {
	parsed, err := auth.ParseUser(user)
	if err == nil {
		err = r.checkHosts(parsed)
	}
	if err == nil {
		user.APIVersion = meta.APIVersion
		user.Spec.Authorization, err = withPlainClusterACLs(user.Spec.Authorization)
	}
	if err != nil {
		r.object = nil
		r.reportf(Error, "", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
		return
	}
	switch parsed.Type {
	case auth.TypeScramSHA512:
		if secret := at[string](r.Tree, "status", "secret"); secret != "" && user.Spec.Authentication["password"] == nil {
			referToSecret(user, secret)
		}
	case auth.TypeTLS:
		r.reportf(Warning, "spec.authentication.type", "kaas issues no certificates; the one for %s works until it expires if the listener trusts Strimzi's clients CA, so arrange its renewal", parsed.Name)
	case "":
		r.reportf(Warning, "spec.authentication", "missing, so the user cannot log in to kaas; set the type %s", auth.TypeScramSHA512)
	default:
		r.reportf(Note, "spec.authentication.type", "the user logs in with a certificate for %s; the listener must trust its issuer", parsed.Name)
	}
}

// checkHosts refuses a malformed subnet, and warns of other hosts that match no client.
func (r *resource) checkHosts(user *auth.User) error {
	err := user.CheckHosts()
	if err == nil || errors.Is(err, auth.ErrMalformedSubnet) {
		return err
	}
	r.reportf(Warning, "", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	return nil
}

// withPlainClusterACLs removes the name and pattern of ACLs on the cluster. Strimzi ignores both,
// and kaas would refuse or obey them under its own apiVersion.
func withPlainClusterACLs(authorization meta.Raw) (meta.Raw, error) {
	if authorization == "" {
		return "", nil
	}
	var tree map[string]any
	if err := json.Unmarshal([]byte(authorization), &tree); err != nil {
		return "", err
	}
	for _, acl := range at[[]any](tree, "acls") {
		if resource := at[map[string]any](acl, "resource"); strings.EqualFold(at[string](resource, "type"), "cluster") {
			delete(resource, "name")
			delete(resource, "patternType")
		}
	}
	return meta.RawOf(tree)
}

// referToSecret names the Secret that Strimzi generated. The operator of kaas takes over no Secret
// that a spec does not name.
func referToSecret(user *meta.KafkaUser, name string) {
	user.Spec.Authentication["password"] = map[string]any{"name": name, "key": "password"}
}

// passwordOf returns the Secret and the key of a user's password, and whether the spec names them.
func passwordOf(user *meta.KafkaUser) (secret, key string, named bool) {
	reference := valueAt(user.Spec.Authentication, "password", "valueFrom", "secretKeyRef")
	if reference == nil {
		reference = user.Spec.Authentication["password"]
	}
	return cmp.Or(at[string](reference, "name"), user.Metadata.Name), cmp.Or(at[string](reference, "key"), "password"), reference != nil
}

// convertSecrets carries over the Secrets that hold the passwords of converted users. Others, such
// as the keys of Strimzi's certificate authorities, are never printed.
func (c *conversion) convertSecrets() {
	type key struct{ namespace, name string }
	var secrets []*resource
	byName := map[key]*resource{}
	for _, r := range c.resources {
		if r.Kind != meta.KindSecret || r.APIVersion != meta.SecretAPIVersion {
			continue
		}
		secrets = append(secrets, r)
		name := key{at[string](r.Tree, "metadata", "namespace"), at[string](r.Tree, "metadata", "name")}
		if first := byName[name]; first != nil {
			r.reportf(Error, "metadata.name", "%s has the same name; remove or rename one", first.where)
		}
		byName[name] = r
	}
	for _, r := range c.resources {
		user, ok := r.object.(*meta.KafkaUser)
		if !ok || user.Spec.Authentication["type"] != auth.TypeScramSHA512 {
			continue
		}
		switch name, field, named := passwordOf(user); {
		case byName[key{r.namespace, name}] != nil:
			byName[key{r.namespace, name}].convertSecret(field)
			if !named {
				referToSecret(user, name)
			}
		case named:
			r.reportf(Warning, "spec.authentication.password", "the Secret %s is not in the input; the user can log in only while it exists, and a Secret that Strimzi generated is deleted with Strimzi's KafkaUser", name)
		default:
			r.reportf(Warning, "spec.authentication", "the Secret %s is not in the input; add it to keep the password. Otherwise kaas generates a new one, and its operator needs that name to be free", name)
		}
	}
	for _, r := range secrets {
		if r.object == nil {
			r.reportf(Note, "", "left out: it holds no password of a converted user")
		}
	}
}

func (r *resource) convertSecret(key string) {
	if r.object == nil {
		object, leftOut, err := r.Decode()
		if err != nil {
			r.reportf(Error, "", "%v", err)
			return
		}
		for _, field := range leftOut {
			r.reportf(Warning, "", "dropped the %s", field)
		}
		r.object = object
		metadata := object.Meta()
		*metadata = meta.ObjectMeta{Name: metadata.Name, Namespace: cmp.Or(r.conversion.Namespace, metadata.Namespace)}
		if at[[]any](r.Tree, "metadata", "ownerReferences") != nil && metadata.Namespace == at[string](r.Tree, "metadata", "namespace") {
			r.reportf(Warning, "metadata.ownerReferences", "dropped, but kubectl apply keeps those of the existing Secret; delete its owner with --cascade=orphan to keep the password")
		}
	}
	if password, _ := r.object.(*meta.Secret).Value(key); password == "" {
		r.reportf(Error, "data", "there is no password under the key %s, or it is not base64", key)
	}
}
