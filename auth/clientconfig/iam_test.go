package clientconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	iamFile   = "security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM\n"
	iamModule = "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required "
)

// isolateAWS hides the machine's credentials, and returns the path of the shared credentials file.
func isolateAWS(t *testing.T) string {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	dir := t.TempDir()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(dir, "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(dir, "credentials"))
	return filepath.Join(dir, "credentials")
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func loadText(t *testing.T, text string) (Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	writeText(t, path, text)
	return Load(path)
}

// signIn returns the fields of the first SASL message. It makes no connection to the host.
func signIn(t *testing.T, c Config) (fields map[string]string, err error) {
	_, message, err := c.SASL.Authenticate(t.Context(), "b-1.test.kafka.eu-west-1.amazonaws.com:9098")
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(message, &fields)
	return fields, err
}

func TestIAMLoginRenewsTheCredentialsOfARole(t *testing.T) {
	isolateAWS(t)
	var issued atomic.Int32
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n, expiry := issued.Add(1), time.Now().Add(time.Hour)
		if n == 1 {
			expiry = time.Now()
		}
		fmt.Fprintf(w, `{"AccessKeyId":"KEY%d","SecretAccessKey":"hunter2","Token":"session","Expiration":%q}`, n, expiry.Format(time.RFC3339))
	}))
	defer role.Close()
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL)
	c, err := loadText(t, iamFile)
	if err != nil || c.SASL.Name() != "AWS_MSK_IAM" || issued.Load() != 0 {
		t.Fatalf("got %v after %d requests", err, issued.Load())
	}
	for _, key := range []string{"KEY1/", "KEY2/", "KEY2/"} {
		fields, err := signIn(t, c)
		scope := fields["x-amz-credential"]
		if err != nil || !strings.HasPrefix(scope, key) || !strings.Contains(scope, "/eu-west-1/kafka-cluster/") || fields["x-amz-security-token"] != "session" {
			t.Errorf("got %v and %v, want %s", fields, err, key)
		}
	}
}

func TestIAMLoginFollowsItsProfile(t *testing.T) {
	path := isolateAWS(t)
	c, err := loadText(t, iamFile+iamModule+`awsProfileName="source";`+"\nsasl.client.callback.handler.class="+iamHandlerClass)
	if err != nil || len(c.Warnings) > 0 {
		t.Fatal(err, c.Warnings)
	}
	const other = "[default]\naws_access_key_id=OTHER\naws_secret_access_key=s\n"
	for _, text := range []string{other, other + "[source]\n", "[source]\ncredential_process=echo hunter2\n"} {
		writeText(t, path, text)
		if _, err := signIn(t, c); !errors.Is(err, ErrAWSCredentials) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v", text, err)
		}
	}
	for _, key := range []string{"FIRST", "ROTATED"} {
		writeText(t, path, other+"[source]\naws_secret_access_key=s\naws_access_key_id="+key)
		if fields, err := signIn(t, c); err != nil || !strings.HasPrefix(fields["x-amz-credential"], key) {
			t.Errorf("got %v and %v, want %s", fields, err, key)
		}
	}
}

func TestIAMSettingsThatCannotBeAppliedAreRefused(t *testing.T) {
	isolateAWS(t)
	for text, want := range map[string]string{
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM":                                            "needs security.protocol=SASL_SSL",
		iamFile + iamModule + `awsRoleArn="arn:aws:iam::1:role/r";`:                                               "awsRoleArn of sasl.jaas.config is not supported",
		iamFile + "sasl.username=a\nsasl.password=hunter2":                                                        "takes no sasl.username",
		iamFile + "sasl.client.callback.handler.class=com.example.Handler":                                        "Java class",
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.client.callback.handler.class=" + iamHandlerClass: "Java class",
	} {
		if _, err := loadText(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
