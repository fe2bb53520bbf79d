package registry

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/registry/state"
)

// requestName stands in the audit log where a Kafka request has the name of its API.
const requestName = "SchemaRegistry"

// resourceOf returns what the ACLs must allow for a subject. The subjects T-key and T-value count
// as topic T, and any other as a topic of its own name, in whichever context it is. The settings of
// a context belong to the cluster.
func resourceOf(subject string) (auth.ResourceType, string) {
	_, name := state.Split(subject)
	if name == "" {
		return auth.ResourceCluster, auth.ClusterName
	}
	for _, suffix := range [...]string{"-value", "-key"} {
		if topic, found := strings.CutSuffix(name, suffix); found && topic != "" {
			return auth.ResourceTopic, topic
		}
	}
	return auth.ResourceTopic, name
}

func (s *Service) hasAllRights(c Caller) bool { return c.Trusted || s.options.Authorizer == nil }

// may is for leaving things out of a list, which is no denial.
func (s *Service) may(c Caller, op auth.Operation, subject string) bool {
	if s.hasAllRights(c) {
		return true
	}
	resource, name := resourceOf(subject)
	return s.options.Authorizer.Authorize(c.Principal, c.Host, op, resource, name)
}

func (s *Service) sees(c Caller, subject string) bool {
	return s.may(c, auth.OperationDescribe, subject)
}

// require does not look at the registry's content, so a denial says nothing about it.
func (s *Service) require(c Caller, op auth.Operation, subject string) error {
	if s.may(c, op, subject) {
		return nil
	}
	resource, name := resourceOf(subject)
	name = name[:min(len(name), limits.RegistrySubjectBytes)]
	auth.Denied(s.options.Authorizer, requestName, c.Principal, c.Host, op, resource, name)
	return refuse(state.CodeDenied, "%s is denied this operation. It needs an ACL that allows %s on the %s %q.",
		c.Principal, op, strings.ToLower(resource.String()), name)
}

// resolve follows an alias. The caller needs the right on both subjects.
func (s *Service) resolve(image *state.Image, c Caller, op auth.Operation, subject string) (string, error) {
	subject = state.Canonical(subject)
	if err := s.require(c, op, subject); err != nil {
		return subject, err
	}
	if target := image.Resolve(subject); target != subject {
		return target, s.require(c, op, target)
	}
	return subject, nil
}

// checkScope refuses a subject or a context that must not get into the log.
func checkScope(subject string) error {
	context, name := state.Split(subject)
	var problem string
	switch {
	case len(subject) > limits.RegistrySubjectBytes:
		return refuse(state.CodeInvalidSubject, "The subject %.100q… has %d bytes, and the limit is %d.",
			subject, len(subject), limits.RegistrySubjectBytes)
	case !utf8.ValidString(subject):
		problem = "is not UTF-8"
	case strings.ContainsFunc(subject, unicode.IsControl):
		problem = "has a control character"
	case name == "__GLOBAL" || name == "__EMPTY" || strings.HasPrefix(name, AnyContext):
		problem = "is a reserved name"
	case context == state.GlobalContext && name != "":
		problem = "is in a context that has only settings"
	default:
		return nil
	}
	return refuse(state.CodeInvalidSubject, "The subject %q is not valid: it %s.", subject, problem)
}

// checkSubject refuses a subject that cannot have versions.
func checkSubject(subject string) error {
	if _, name := state.Split(subject); name == "" {
		return refuse(state.CodeInvalidSubject, "The subject %.100q is not valid: it has no name.", subject)
	}
	return checkScope(subject)
}

// ResourceOf and CheckSubject let the admin API judge a KafkaSchema as a registration is judged.
func ResourceOf(subject string) (auth.ResourceType, string) {
	return resourceOf(state.Canonical(subject))
}

// CheckSubject refuses a subject that cannot have versions.
func CheckSubject(subject string) error { return checkSubject(state.Canonical(subject)) }
