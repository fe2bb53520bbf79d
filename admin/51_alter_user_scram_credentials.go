package admin

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/auth/scram"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// AlterUserScramCredentials, key 51, v0.
//
// The salted password of the request becomes the keys of RFC 5802, and these go
// into spec.authentication.scram of the KafkaUser. The answer comes when logins use
// them. Only with admin.compatibility=kafka are users created and credentials
// deleted. All changes of a user are one write and have one result (Kafka's
// ScramControlManager).
func (a *Admin) alterUserScramCredentialsAPI() codec.API {
	return codec.API{
		Key: 51, Name: "AlterUserScramCredentials", MinVersion: 0, MaxVersion: 0, Class: codec.Pool,
		Handle: codec.Decoded(a.alterUserScramCredentials), Refuse: codec.DecodedRefusal(refuseAlterUserScramCredentials),
		Note: "new users, deletions, and SCRAM-SHA-256 without a listener for it need admin.compatibility=kafka",
	}
}

// scramUsers lists the users of a request, each once.
func scramUsers(request *kmsg.AlterUserSCRAMCredentialsRequest) []string {
	var users []string
	seen := map[string]bool{}
	add := func(name string) {
		if !seen[name] {
			seen[name] = true
			users = append(users, name)
		}
	}
	for i := range request.Deletions {
		add(request.Deletions[i].Name)
	}
	for i := range request.Upsertions {
		add(request.Upsertions[i].Name)
	}
	return users
}

func respondAlterScram(r *codec.Request, request *kmsg.AlterUserSCRAMCredentialsRequest, throttleMs int32, problemOf func(user string) *failure) {
	response := request.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	response.ThrottleMillis = throttleMs
	for _, user := range scramUsers(request) {
		result := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		result.User = user
		if problem := problemOf(user); problem != nil {
			result.ErrorCode, result.ErrorMessage = problem.code.Code, &problem.message
		}
		response.Results = append(response.Results, result)
	}
	r.Respond(response)
}

func refuseAlterUserScramCredentials(r *codec.Request, request *kmsg.AlterUserSCRAMCredentialsRequest, errorCode int16, throttleMs int32) {
	respondAlterScram(r, request, throttleMs, func(string) *failure { return &failure{code: kerr.TypedErrorForCode(errorCode)} })
}

func (a *Admin) alterUserScramCredentials(r *codec.Request, request *kmsg.AlterUserSCRAMCredentialsRequest) {
	if !a.allowedCluster(r, auth.OperationAlter) {
		denied := fail(kerr.ClusterAuthorizationFailed, clusterDenied)
		respondAlterScram(r, request, 0, func(string) *failure { return denied })
		return
	}
	problems := a.scramProblems(request)
	changes := scramChanges(request)
	var edits []*change.Edit
	for _, user := range scramUsers(request) {
		if problems[user] == nil {
			edits = append(edits, a.credentialEdit(user, changes[user]))
		}
	}
	a.write(r, edits...)
	for _, edit := range edits {
		user := edit.Name
		// The principal of a tls user is CN=name, so a request for the plain name does not find it.
		if other, ok := errors.AsType[*otherPrincipalError](edit.Err); ok {
			problems[user] = checkTakesPassword(other.resource)
		}
		if problems[user] = cmp.Or(problems[user], a.userFailure(user, edit.Err, kerr.ResourceNotFound)); problems[user] != nil {
			continue
		}
		for mechanism, name := range map[int8]string{mechanismSHA256: scram.MechanismSHA256, mechanismSHA512: scram.Mechanism} {
			if changes[user].deletes(mechanism) {
				a.Logger.Info("a request deleted a user's credential", "user", user, "mechanism", name, r.Caller())
			}
		}
	}
	respondAlterScram(r, request, 0, func(user string) *failure { return problems[user] })
}

// scramProblems checks a request without a look at the users. The first problem of
// a user counts, and nothing of that user is done.
func (a *Admin) scramProblems(request *kmsg.AlterUserSCRAMCredentialsRequest) map[string]*failure {
	problems := map[string]*failure{}
	note := func(user string, problem *failure) {
		if problems[user] == nil && problem != nil {
			problems[user] = problem
		}
	}
	type credential struct {
		user      string
		mechanism int8
	}
	seen := map[credential]bool{}
	once := func(user string, mechanism int8) {
		if seen[credential{user, mechanism}] {
			note(user, fail(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request"))
		}
		seen[credential{user, mechanism}] = true
	}
	for i := range request.Deletions {
		d := &request.Deletions[i]
		once(d.Name, d.Mechanism)
		note(d.Name, a.checkScramDeletion(d))
	}
	for i := range request.Upsertions {
		u := &request.Upsertions[i]
		once(u.Name, u.Mechanism)
		note(u.Name, a.checkUpsertion(u))
	}
	return problems
}

func (a *Admin) checkScramDeletion(d *kmsg.AlterUserSCRAMCredentialsRequestDeletion) *failure {
	switch {
	case !a.Config.KafkaCompatibleAdmin():
		return fail(kerr.UnsupportedVersion, "A credential belongs to its KafkaUser: delete the resource, change its spec.authentication, or set admin.compatibility=kafka")
	case d.Name == "":
		return fail(kerr.UnacceptableCredential, "Username must not be empty")
	case d.Mechanism != mechanismSHA256 && d.Mechanism != mechanismSHA512:
		return fail(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func (a *Admin) checkUpsertion(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) *failure {
	mechanism, keyBytes := scram.Mechanism, scram.KeyBytes
	if u.Mechanism == mechanismSHA256 {
		mechanism, keyBytes = scram.MechanismSHA256, scram.KeyBytesSHA256
	}
	switch {
	case u.Name == "":
		return fail(kerr.UnacceptableCredential, "Username must not be empty")
	case u.Mechanism == mechanismSHA256 && !a.Config.EnablesMechanism(mechanism) && !a.Config.KafkaCompatibleAdmin():
		return fail(kerr.UnsupportedSaslMechanism, "SCRAM-SHA-256 is not supported unless a listener has it in sasl.enabled.mechanisms; use %s", scram.Mechanism)
	case u.Mechanism != mechanismSHA256 && u.Mechanism != mechanismSHA512:
		return fail(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case u.Iterations < scram.MinIterations:
		return fail(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return fail(kerr.UnacceptableCredential, "Too many iterations")
	case len(u.Salt) == 0 || len(u.SaltedPassword) == 0:
		return fail(kerr.UnacceptableCredential, "Salt and salted password must not be empty")
	case len(u.SaltedPassword) != keyBytes:
		return fail(kerr.UnacceptableCredential, "The salted password of %s has %d bytes, not %d", mechanism, keyBytes, len(u.SaltedPassword))
	}
	return nil
}

// credentialChanges maps the mechanisms that a request changes for one user to their new
// credentials. nil is a deletion.
type credentialChanges map[int8]*scram.Credential

func (c credentialChanges) deletes(mechanism int8) bool {
	credential, changed := c[mechanism]
	return changed && credential == nil
}

// usualSaltBytes is more than any client's salt has.
const usualSaltBytes = 256

// priority lets a password be replaced however full the broker is, because that revokes the old one.
func (c credentialChanges) priority(before meta.Object) capacity.Priority {
	if user := rules.As[*meta.KafkaUser](before); user == nil || len(user.Spec.Authentication) == 0 {
		return capacity.Ordinary
	}
	for _, credential := range c {
		if credential != nil && len(credential.Salt) > usualSaltBytes {
			return capacity.Ordinary
		}
	}
	return capacity.Required
}

func scramChanges(request *kmsg.AlterUserSCRAMCredentialsRequest) map[string]credentialChanges {
	changes := map[string]credentialChanges{}
	for _, user := range scramUsers(request) {
		changes[user] = credentialChanges{}
	}
	for _, d := range request.Deletions {
		changes[d.Name][d.Mechanism] = nil
	}
	for _, u := range request.Upsertions {
		keysOf := scram.FromSaltedPassword
		if u.Mechanism == mechanismSHA256 {
			keysOf = scram.FromSaltedPasswordSHA256
		}
		changes[u.Name][u.Mechanism] = keysOf(u.SaltedPassword, u.Salt, int(u.Iterations))
	}
	return changes
}

func (a *Admin) credentialEdit(user string, changes credentialChanges) *change.Edit {
	edit := a.userEdit(user, func(resource *meta.KafkaUser) (bool, error) {
		if problem := a.checkChanges(user, resource, changes); problem != nil {
			return false, problem
		}
		before, _ := auth.ParseSpecKeys(resource) // keys that cannot be read do not count
		if credential, changed := changes[mechanismSHA512]; changed {
			auth.SetCredential(resource, credential)
		}
		if credential, changed := changes[mechanismSHA256]; changed {
			auth.SetCredentialSHA256(resource, credential)
		}
		a.Users.MarkRequested(resource, before, changes[mechanismSHA512], changes[mechanismSHA256])
		return true, nil
	})
	edit.Priority = changes.priority
	return edit
}

// checkChanges compares the changes with what the user has.
func (a *Admin) checkChanges(user string, resource *meta.KafkaUser, changes credentialChanges) *failure {
	kind, _ := resource.Spec.Authentication["type"].(string)
	keys, _ := resource.Spec.Authentication["scram"].(map[string]any)
	hasSHA512 := kind == auth.TypeScramSHA512 || kind == "" && keys["storedKey"] != nil
	notFound := fail(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	if changes.deletes(mechanismSHA512) && !hasSHA512 {
		return notFound
	}
	if changes.deletes(mechanismSHA256) && !auth.HasOwnSHA256(resource) {
		if a.Users.CredentialSHA256(user) == nil || !a.Config.EnablesMechanism(scram.MechanismSHA256) {
			return notFound
		}
		if _, alsoSHA512 := changes[mechanismSHA512]; !alsoSHA512 {
			return fail(kerr.InvalidRequest, "Both credentials of %s are derived from one password; deleting that of %s deletes both", user, scram.Mechanism)
		}
	}
	return checkTakesPassword(resource)
}

func checkTakesPassword(resource *meta.KafkaUser) *failure {
	kind, _ := resource.Spec.Authentication["type"].(string)
	if kind != "" && kind != auth.TypeScramSHA512 {
		return fail(kerr.InvalidRequest, "KafkaUser %s has the authentication type %s; a password would change how it logs in", resource.Metadata.Name, kind)
	}
	return nil
}
