package admin

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/change"
	"kaas/broker/errcode"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// failure is one error of the protocol with its message for the user.
type failure struct {
	code    *kerr.Error
	message string
}

func (f *failure) Error() string { return f.code.Message + ": " + f.message }

// orNil returns the failure as an error that is nil if the failure is.
func (f *failure) orNil() error {
	if f == nil {
		return nil
	}
	return f
}

func fail(code *kerr.Error, format string, arguments ...any) *failure {
	return &failure{code, fmt.Sprintf(format, arguments...)}
}

// asFailure maps an error; nil for nil. What is not in errcode's table is the server's
// fault, and logged: the client sees its text.
func (a *Admin) asFailure(err error) *failure {
	if err == nil {
		return nil
	}
	var known *failure
	if errors.As(err, &known) {
		return known
	}
	if refusal, ok := errors.AsType[*rules.Refusal](err); ok {
		return kafkaRefusal(refusal)
	}
	if refusal, ok := errors.AsType[*change.NotReadyError](err); ok {
		return &failure{codeOfReason(refusal.Kind, refusal.Reason), refusal.Message}
	}
	if errors.Is(err, meta.ErrDevMode) { // the text that clients get does not say why
		a.devRefusals.Info(a.Logger, "an admin write request was refused because the broker runs with --dev, which stores no resources; topics are auto-created")
	}
	if errors.Is(err, capacity.ErrFull) {
		a.memoryRefusals.Warn(a.Logger, "an admin request was refused", "error", err)
		return &failure{kerr.PolicyViolation, err.Error()}
	}
	var denied *meta.DeniedError
	if errors.As(err, &denied) {
		return &failure{kerr.PolicyViolation, denied.Message}
	}
	if a.Backend.Transient(err) {
		return &failure{kerr.RequestTimedOut, err.Error()}
	}
	code := errcode.Admin.Of(err)
	if code == kerr.UnknownServerError {
		a.Logger.Error("an admin request failed with UNKNOWN_SERVER_ERROR", "error", err)
	}
	return &failure{code, err.Error()}
}

// kafkaWording has the rules for which Apache Kafka, or a request of it, has its own code or text.
// Without a text, the rule's own counts. Without a row, the code is that of the rule's reason.
var kafkaWording = map[rules.Rule]struct {
	code *kerr.Error
	text string
}{
	rules.TopicRenamed:     {kerr.InvalidRequest, ""},
	rules.MetadataTopic:    {kerr.InvalidRequest, "Creation of internal topic {name} is prohibited."},
	rules.TopicExists:      {kerr.TopicAlreadyExists, "Topic '{name}' already exists."},
	rules.NameReserved:     {kerr.TopicAlreadyExists, ""},
	rules.NameCollides:     {kerr.InvalidTopicException, "Topic '{name}' collides with existing topic: {other}"},
	rules.InvalidConfig:    {kerr.InvalidConfig, ""},
	rules.NoPartitions:     {kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value."},
	rules.PartitionsShrink: {kerr.InvalidPartitions, "The topic {name} currently has {have} partition(s); {want} would not be an increase."},
	rules.InternalTopicGrows: {kerr.InvalidRequest,
		"The partitions of the internal topic {name} can't be increased: its existing keys would map to other partitions."},
	rules.SchemasTopicGrows: {kerr.PolicyViolation, "{cause}, and cannot get more partitions while that is on"},
	rules.TooManyPartitions: {kerr.InvalidPartitions, "The broker would have {have} partitions, at most {limit}."},

	rules.DeletionDisabled: {kerr.TopicDeletionDisabled, ""},
	rules.InternalTopicDeleted: {kerr.InvalidRequest,
		"The internal topic {name} can't be deleted in cluster mode: all groups or transactions depend on it."},
	rules.SchemasTopicDeleted: {kerr.PolicyViolation, "{cause}, and cannot be deleted while that is on"},
	rules.Unmanaged:           {kerr.PolicyViolation, ""},

	rules.OfNoSet:        {kerr.PolicyViolation, ""},
	rules.OfOtherSet:     {kerr.PolicyViolation, ""},
	rules.MarkedToStay:   {kerr.PolicyViolation, ""},
	rules.InvalidSetting: {kerr.InvalidRequest, ""},
	rules.TooManyACLs:    {kerr.PolicyViolation, ""},
	rules.ForeignSecret:  {kerr.PolicyViolation, ""},
	rules.TooManyQuotas:  {kerr.PolicyViolation, ""},
}

// kafkaRefusal words a refusal for one of Kafka's requests.
func kafkaRefusal(refusal *rules.Refusal) *failure {
	f := manifestRefusal(refusal)
	if text := kafkaWording[refusal.Rule].text; text != "" {
		f.message = refusal.Fill(text)
	}
	return f
}

// manifestRefusal has Kafka's code, and the text that speaks of the manifest.
func manifestRefusal(refusal *rules.Refusal) *failure {
	code := kafkaWording[refusal.Rule].code
	if code == nil {
		code = codeOfReason(refusal.Kind, refusal.Reason())
	}
	return &failure{code, refusal.Error()}
}

// codeOfReason returns the code for a reason of the condition Ready.
func codeOfReason(kind meta.Kind, reason string) *kerr.Error {
	switch {
	case kind == meta.KindTopic:
		return cmp.Or(topicCodes[reason], kerr.InvalidRequest)
	case strings.HasSuffix(reason, "Conflict"):
		return kerr.DuplicateResource
	case kind == meta.KindGroupConfig || kind == meta.KindClientMetrics || kind == meta.KindQuota:
		return kerr.InvalidConfig
	}
	return kerr.InvalidRequest
}

var topicCodes = map[string]*kerr.Error{
	rules.InvalidConfig.Reason():     kerr.InvalidConfig,
	rules.InvalidTopicName.Reason():  kerr.InvalidTopicException,
	rules.NameCollides.Reason():      kerr.InvalidTopicException,
	rules.TopicNameTaken.Reason():    kerr.TopicAlreadyExists,
	rules.NoPartitions.Reason():      kerr.InvalidPartitions,
	rules.TooManyPartitions.Reason(): kerr.InvalidPartitions,
}
