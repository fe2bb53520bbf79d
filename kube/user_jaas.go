package kube

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"kaas/auth"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/jaas"
)

// JAASKey is the key of a generated Secret that holds the login for Java clients.
const JAASKey = "sasl.jaas.config"

// generatedPassword matches two results of rand.Text.
var generatedPassword = regexp.MustCompile(`^[A-Z2-7]{52}$`)

// jaasEscapes are those of Java's StreamTokenizer, for which a line break ends a quoted string.
var jaasEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// JAASLine returns the value of JAASKey.
func JAASLine(user, password string) string {
	return fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`,
		jaasEscapes.Replace(user), jaasEscapes.Replace(password))
}

// IsOutdatedJAASLine reports whether kaas wrote the line for an earlier password. It then has exactly
// the form of JAASLine, with a generated password or that of the previous keys, which may be nil.
// Any other line is somebody's own, for example one with a password that an admin request has set.
func IsOutdatedJAASLine(line, user, password string, previous *auth.KeyRecord) bool {
	if line == JAASLine(user, password) {
		return false
	}
	entry, err := jaas.Parse(line)
	if err != nil {
		return false
	}
	old := entry.Options["password"]
	if line != JAASLine(user, old) {
		return false
	}
	return generatedPassword.MatchString(old) || previous != nil && previous.Credential().Matches(old)
}

// followJAAS gives the line in a generated Secret the password that is now in force. A failure does
// not hold up that password.
func (r *UserReconciler) followJAAS(ctx context.Context, user *meta.KafkaUser, secret *meta.Secret, password string, previous *auth.KeyRecord) {
	resource := user.Metadata.Name
	if _, key, _ := rules.PasswordSecret(user); key != "password" || secret.Metadata.Annotations[meta.UserAnnotation] != resource {
		return
	}
	if kept := r.keysOfJAAS[resource]; kept != nil {
		previous = kept
		delete(r.keysOfJAAS, resource)
	}
	if line, _ := secret.Value(JAASKey); !IsOutdatedJAASLine(line, user.KafkaName(), password, previous) {
		return
	}
	changed, line := secret.Clone().(*meta.Secret), JAASLine(user.KafkaName(), password)
	if _, plain := changed.StringData[JAASKey].(string); plain {
		changed.StringData[JAASKey] = line
	} else {
		changed.Data[JAASKey] = base64.StdEncoding.EncodeToString([]byte(line))
	}
	// The version in changed makes this fail if the Secret was edited again.
	_, err := r.options.Store.Update(ctx, changed)
	if err == nil {
		return
	}
	r.keysOfJAAS[resource] = previous
	if errors.Is(err, meta.ErrInvalid) { // the file is read-only or unreadable
		r.options.Logger.Warn("a Secret keeps a former password in "+JAASKey+"; edit that key too", "secret", secret.Metadata.Name, "error", err)
		return
	}
	r.failed(ctx, resource, err)
}
