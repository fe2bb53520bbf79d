package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/codec"
)

// DescribeUserScramCredentials, key 50, v0.
//
// Answers which credentials clients can log in with now, from where logins look
// them up; no salts and no keys. Null and an empty list are all users. Unknown: 91;
// named twice: 92; each for that user alone.
func (a *Admin) describeUserScramCredentialsAPI() codec.API {
	return codec.API{
		Key: 50, Name: "DescribeUserScramCredentials", MinVersion: 0, MaxVersion: 0, Class: codec.Pool,
		Handle: codec.Decoded(a.describeUserScramCredentials), Refuse: refusing(refuseDescribeUserScramCredentials),
		EstimateBytes: a.estimateUsers,
		Note:          "SCRAM-SHA-256 only if a listener enables it",
	}
}

// mechanismSHA256 and mechanismSHA512 are Kafka's ScramMechanism numbers.
const (
	mechanismSHA256 = 1
	mechanismSHA512 = 2
)

func refuseDescribeUserScramCredentials(_ *kmsg.DescribeUserSCRAMCredentialsRequest, response *kmsg.DescribeUserSCRAMCredentialsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
}

func (a *Admin) describeUserScramCredentials(r *codec.Request, request *kmsg.DescribeUserSCRAMCredentialsRequest) {
	response := request.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if !a.allowedCluster(r, auth.OperationDescribe) {
		// Kafka's DescribeUserScramCredentialsRequest.getErrorResponse: a result without a name, no messages.
		denied := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		response.ErrorCode, denied.ErrorCode = kerr.ClusterAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code
		response.Results = append(response.Results, denied)
		r.Respond(response)
		return
	}
	response.ErrorMessage = kmsg.StringPtr("") // as Kafka
	if len(request.Users) == 0 {
		for _, account := range a.Users.Accounts() {
			if infos := a.credentialInfos(account); len(infos) > 0 && !tooLong(account.Name) {
				response.Results = append(response.Results, scramResult(account.Name, infos, nil))
			}
		}
		r.Respond(response)
		return
	}
	times := map[string]int{}
	for i := range request.Users {
		times[request.Users[i].Name]++
	}
	for i := range request.Users {
		name := request.Users[i].Name
		count := times[name]
		if count == 0 {
			continue // answered
		}
		times[name] = 0
		infos := a.credentialInfos(a.Users.Account(name))
		var problem *failure
		switch {
		case count > 1:
			problem = fail(kerr.DuplicateResource, "Cannot describe SCRAM credentials for the same user twice in a single request: %s", name)
		case len(infos) == 0:
			problem = fail(kerr.ResourceNotFound, "Attempt to describe a user credential that does not exist: %s", name)
		}
		response.Results = append(response.Results, scramResult(name, infos, problem))
	}
	r.Respond(response)
}

type credentialInfo = kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo

// credentialInfos lists the credentials of an account, which may be nil.
func (a *Admin) credentialInfos(account *auth.Account) (infos []credentialInfo) {
	if account == nil {
		return nil
	}
	// Keys that were derived from a password are hidden until a listener can use them.
	showSHA256 := a.Config.EnablesMechanism(scram.MechanismSHA256) ||
		account.OwnSHA256 && a.Config.KafkaCompatibleAdmin()
	if c := account.CredentialSHA256; c != nil && showSHA256 {
		infos = append(infos, credentialInfo{Mechanism: mechanismSHA256, Iterations: int32(c.Iterations)})
	}
	if c := account.Credential; c != nil {
		infos = append(infos, credentialInfo{Mechanism: mechanismSHA512, Iterations: int32(c.Iterations)})
	}
	return infos
}

func scramResult(user string, infos []credentialInfo, problem *failure) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	result.User = user
	if problem != nil {
		result.ErrorCode, result.ErrorMessage = problem.code.Code, &problem.message
		return result
	}
	result.CredentialInfos = infos
	return result
}
