package clientconfig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"
	"github.com/twmb/franz-go/pkg/sasl"
	awssasl "github.com/twmb/franz-go/pkg/sasl/aws"

	"kaas/internal/limits"
)

// ErrAWSCredentials marks a failure to get the credentials for AWS_MSK_IAM.
var ErrAWSCredentials = errors.New("cannot get AWS credentials for sasl.mechanism=AWS_MSK_IAM")

const (
	iamMechanism = "AWS_MSK_IAM"
	// iamHandlerClass is the Java class whose work is done here.
	iamHandlerClass = "software.amazon.msk.auth.iam.IAMClientCallbackHandler"
	// iamTuningOptions are the JAAS options that do not change who logs in.
	iamTuningOptions = "awsDebugCreds awsMaxRetries awsMaxBackOffTimeMs"
)

func (c *Config) iamMechanism(options map[string]string) (sasl.Mechanism, error) {
	// Whoever reads a signed login can repeat it for 15 minutes.
	if c.Protocol != "SASL_SSL" {
		return nil, errors.New("AWS_MSK_IAM needs security.protocol=SASL_SSL")
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if name != "awsProfileName" && !listed(iamTuningOptions, name) {
			return nil, fmt.Errorf("the option %.60s of sasl.jaas.config is not supported; "+
				"AWS_MSK_IAM takes awsProfileName, and that profile can name a role_arn", name)
		}
	}
	if c.properties["sasl.username"] != "" || c.properties["sasl.password"] != "" {
		return nil, errors.New("AWS_MSK_IAM takes no sasl.username or sasl.password; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead")
	}
	login := &iamLogin{profile: options["awsProfileName"]}
	return awssasl.ManagedStreamingIAM(login.credentials), nil
}

// iamLogin gets credentials from the SDK's default chain, which caches and renews them.
type iamLogin struct {
	profile string
	// chain is kept only while it works, so that a corrected file takes effect.
	chain atomic.Pointer[aws.Config]
}

func (l *iamLogin) credentials(ctx context.Context) (awssasl.Auth, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.ClientConnectTimeout)
	defer cancel()
	chain := l.chain.Load()
	if chain == nil {
		loaded, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithSharedConfigProfile(l.profile), awsconfig.WithLogger(logging.Nop{}))
		if err != nil {
			return awssasl.Auth{}, fmt.Errorf("%w: %v", ErrAWSCredentials, err)
		}
		chain = &loaded
	}
	found, err := chain.Credentials.Retrieve(ctx)
	if err != nil {
		l.chain.Store(nil)
		return awssasl.Auth{}, fmt.Errorf("%w: %v", ErrAWSCredentials, withoutProcessOutput(err))
	}
	// The SDK never reads credentials without an expiry again, and their file may be rewritten.
	if found.CanExpire {
		l.chain.Store(chain)
	}
	return awssasl.Auth{AccessKey: found.AccessKeyID, SecretKey: found.SecretAccessKey, SessionToken: found.SessionToken}, nil
}

// withoutProcessOutput drops the text of a failed credential_process. The SDK quotes output that it
// cannot parse, and that may have the secret key.
func withoutProcessOutput(err error) error {
	if strings.Contains(err.Error(), "process provider error") {
		return errors.New("the profile's credential_process has failed or printed no valid credentials; run it to see why")
	}
	return err
}
