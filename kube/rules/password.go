package rules

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"kaas/auth"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// This file has the rules of Secrets, and of the users that take their password from one.

var secretRules = []rule{valuesAreText}

// HasPassword reports whether a user logs in with a password. user may be nil.
func HasPassword(user *meta.KafkaUser) bool {
	return user != nil && user.Spec.Authentication["type"] == auth.TypeScramSHA512
}

// PasswordSecret returns the Secret and the key in it that hold a user's password. explicit says
// that the spec names them; otherwise the Secret is one to generate.
func PasswordSecret(user *meta.KafkaUser) (name, key string, explicit bool) {
	password, _ := user.Spec.Authentication["password"].(map[string]any)
	from, _ := password["valueFrom"].(map[string]any)
	reference, long := from["secretKeyRef"].(map[string]any)
	if !long {
		reference = password // {name, key}
	}
	name, _ = reference["name"].(string)
	key, _ = reference["key"].(string)
	key = cmp.Or(key, "password")
	if name == "" {
		return user.Metadata.Name, key, false
	}
	return name, key, true
}

// Password returns a user's password from the Secret that PasswordSecret names. If that is nil and
// need not exist, the password is empty.
func Password(user *meta.KafkaUser, secret *meta.Secret) (string, *Refusal) {
	name, key, explicit := PasswordSecret(user)
	switch {
	case secret == nil && explicit:
		return "", &Refusal{Rule: SecretNotFound, Other: name}
	case secret == nil:
		return "", nil
	}
	if refusal := checkFilled(secret, key); refusal != nil {
		return "", refusal
	}
	password, isText := secret.Value(key)
	if isText || secret.StringData[key] == nil {
		return password, CheckPassword(name, key, password)
	}
	return "", invalidSecret(name, key, "no value", "a number, or anything else that YAML does not read as text, needs quotes")
}

// CheckPassword refuses a Secret's value that is empty or a placeholder.
func CheckPassword(secret, key, password string) *Refusal {
	if password == "" {
		return invalidSecret(secret, key, "no value", "")
	}
	for _, p := range placeholders() {
		if p.pattern.MatchString(password) {
			return invalidSecret(secret, key, p.name, p.advice)
		}
	}
	return nil
}

// invalidSecret shows only the beginning of a key to which a slip has joined the value.
func invalidSecret(secret, key, what, advice string) *Refusal {
	message := fmt.Sprintf("Secret %s has %s under %.100s", secret, what, yamltext.FirstWord(key))
	return because(InvalidSecret, errors.New(strings.TrimSuffix(message+"; "+advice, "; ")))
}

type placeholder struct {
	name, advice string
	pattern      *regexp.Regexp
}

// placeholders are what envsubst, Flux, Helm, CI systems and the plug-ins of vaults replace. Whoever
// can read the repository would log in with them. A random password matches none.
var placeholders = sync.OnceValue(func() []placeholder {
	unfilled := func(form, pattern string) placeholder {
		return placeholder{"the unfilled placeholder " + form, "fill it in first", regexp.MustCompile(pattern)}
	}
	return []placeholder{
		{"a value that SOPS has encrypted", "decrypt it first, as with sops -d FILE | kaas apply -", regexp.MustCompile(`^ENC\[AES256_GCM,`)},
		unfilled("${...}", `\$\{\{? ?[A-Za-z_][\w.]{2,}([-:=?][^}]*)? ?\}|^\$\{[^}]+\}\s*$`),
		unfilled("$(...)", `^\$\([A-Za-z_][\w.]*\)\s*$`),
		unfilled("$NAME", `^\$[A-Z]+(_[A-Z0-9]+)+\s*$|^\$[A-Z]*(PW|PWD|PASS|PASSWORD|SECRET|TOKEN)\s*$`),
		unfilled("<path:...>", `<(path|secret|vault):[^>]+>`),
		unfilled("<...>", `^<[A-Za-z][\w .|-]*>\s*$`),
		unfilled("{{...}}", `\{\{[- .][^}]*\}\}|^\{\{\w+\}\}\s*$`),
		unfilled("((...))", `^\(\([\w./-]+\)\)\s*$`),
		unfilled("#{...}", `^#\{[\w.]+\}#?\s*$`),
		unfilled("%NAME%", `^%[A-Z][A-Z0-9_]+%\s*$`),
		unfilled("__NAME__", `^__[A-Z][A-Z0-9_]+__\s*$`),
		unfilled("of a vault", `^(ref\+\w+://|op://|vault:[\w/.-]+#)`),
	}
})

// plainTag matches the tags of tools. Another one may be the first word of a password without quotes.
var plainTag = regexp.MustCompile(`^!([A-Z_]+|[a-z_]+|Ref|Sub)$`)

// checkFilled refuses a value that another tool was meant to replace, also where base64 belongs.
func checkFilled(secret *meta.Secret, key string) *Refusal {
	decoded, _ := secret.Value(key)
	for _, value := range []any{secret.StringData[key], secret.Data[key], decoded} {
		if tag, tagged := yamltext.UnknownTagOf(value); tagged {
			if !plainTag.MatchString(tag) {
				tag = "!..."
			}
			return invalidSecret(secret.Metadata.Name, key, "the unknown YAML tag "+tag, "fill it in first, or put a password that begins with ! in quotes")
		}
		if text, _ := value.(string); text != "" {
			if refusal := CheckPassword(secret.Metadata.Name, key, text); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}

// passwordIsItsOwn judges the Secret of a user that has a new one.
func passwordIsItsOwn(d *decision) *Refusal {
	before, after := As[*meta.KafkaUser](d.Before), As[*meta.KafkaUser](d.After)
	if d.Find == nil || d.Source == Request || !HasPassword(after) {
		return nil
	}
	name, key, explicit := PasswordSecret(after)
	if HasPassword(before) {
		if had, hadKey, wasExplicit := PasswordSecret(before); had == name && hadKey == key && wasExplicit == explicit {
			return nil
		}
	}
	if d.Source == Apply {
		if refusal := d.checkOwnerOfSecret(after); refusal != nil || d.Kubernetes {
			return refusal
		}
	}
	_, refusal := Password(after, As[*meta.Secret](d.Find(meta.KindSecret, name)))
	if refusal != nil {
		d.Flaws = append(d.Flaws, refusal)
	}
	return nil
}

// checkOwnerOfSecret keeps a user from taking a password that is somebody else's.
func (d *decision) checkOwnerOfSecret(user *meta.KafkaUser) *Refusal {
	name, _, explicit := PasswordSecret(user)
	if name == d.config().PasswordSecretName() {
		return &Refusal{Rule: BrokersSecret, Other: name}
	}
	generatedFor, set := "", ""
	if d.Kubernetes { // brokers cannot read Secrets, but a generated one has the name of its user
		owner := As[*meta.KafkaUser](d.Find(meta.KindUser, path.Join(path.Dir(user.Metadata.Name), name)))
		if explicit && owner != nil && owner.Status.Secret == name {
			if _, _, named := PasswordSecret(owner); !named {
				generatedFor = owner.Metadata.Name
			}
		}
	} else if secret := d.Find(meta.KindSecret, name); secret != nil {
		generatedFor, set = secret.Meta().Annotations[meta.UserAnnotation], SetOf(secret)
	}
	switch {
	case generatedFor != "" && generatedFor != user.Metadata.Name:
		return &Refusal{Rule: ForeignSecret, Other: name, Cause: fmt.Errorf("holds the generated password of KafkaUser %s", generatedFor)}
	case !d.mayTake(set):
		return &Refusal{Rule: ForeignSecret, Other: name, Cause: fmt.Errorf("belongs to the set %q", set)}
	}
	return nil
}

func valuesAreText(d *decision) *Refusal {
	if d.Source == File { // it may be another program's
		return nil
	}
	secret := As[*meta.Secret](d.After)
	for _, values := range []map[string]any{secret.Data, secret.StringData} {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if refusal := checkFilled(secret, key); refusal != nil {
				return refusal
			}
			_, isText := values[key].(string)
			if _, ok := secret.Value(key); !ok || !isText {
				return invalidSecret(secret.Metadata.Name, key, "no text", "write it in quotes, and in base64 below data")
			}
		}
	}
	return nil
}
