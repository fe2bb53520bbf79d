//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// guideJob is the job of docs/git.md, with as much of GitHub Actions as it uses.
type guideJob struct {
	Env   map[string]string
	Steps []struct {
		If, Run string
		Env     map[string]string
	}

	shell *guideShell
	// client is the secret with the client file.
	client string
}

func readGuideJob(g *guideShell) *guideJob {
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(g.read("docs/git.md"))
	var workflow struct{ Jobs map[string]*guideJob }
	must(g.t, yaml.Unmarshal([]byte(block[1]), &workflow))
	job := workflow.Jobs["kaas"]
	job.shell = g
	return job
}

// run runs the steps for an event until one fails. It returns the comment that the job has posted.
func (j *guideJob) run(event, title string) (comment, output string, err error) {
	t, temp := j.shell.t, j.shell.t.TempDir()
	expressions := map[string]string{
		"${{ github.event.pull_request.title || github.event.head_commit.message }}": title,

		"${{ secrets.KAAS_CLIENT }}": j.client,
		"${{ github.token }}":        "token",
		"${{ github.event.number }}": "7",
	}
	// In place of gh, a function keeps the file that follows --body-file.
	const gh = `gh() { test "$1 $2 $3 $4" = "pr comment 7 --body-file" && cp "$5" "$RUNNER_TEMP/comment"; }` + "\n"
	envFile := filepath.Join(temp, "env")
	must(t, os.WriteFile(envFile, nil, 0o600))
	for _, step := range j.Steps {
		if step.Run == "" || step.If != "" && step.If != "github.event_name == '"+event+"'" {
			continue
		}
		exported, readErr := os.ReadFile(envFile)
		must(t, readErr)
		shell := *j.shell
		shell.env = append(shell.env[:len(shell.env):len(shell.env)],
			"KAAS_COMMAND_CONFIG=", "RUNNER_TEMP="+temp, "GITHUB_ENV="+envFile)
		shell.env = append(shell.env, strings.Fields(string(exported))...)
		for _, env := range []map[string]string{j.Env, step.Env} {
			for name, expression := range env {
				value, known := expressions[expression]
				if !known {
					t.Fatalf("the test has no value for %s", expression)
				}
				shell.env = append(shell.env, name+"="+value)
			}
		}
		if output, err = shell.run(gh + step.Run); err != nil {
			break
		}
	}
	posted, _ := os.ReadFile(filepath.Join(temp, "comment")) // a push has none
	return string(posted), output, err
}

// expect runs the job, and looks for texts in its comment or, for a push, in its output.
func (j *guideJob) expect(event, title string, passes bool, want ...string) {
	t := j.shell.t
	t.Helper()
	comment, output, err := j.run(event, title)
	if (err == nil) != passes {
		t.Fatalf("%s %q: %v\n%s\n%s", event, title, err, output, comment)
	}
	if event == "push" {
		comment = output
	}
	t.Logf("%s %q:\n%s", event, title, comment)
	for _, text := range want {
		mustContain(t, comment, text)
	}
}

// gitGuideBroker is a broker with logins, ACLs and one resource of most kinds.
const gitGuideBroker = `
cat > server.properties <<'END'
log.dirs=data
listeners=SASL_PLAINTEXT://%s
schema.registry.listeners=http://%s
http.address=
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
END
mkdir -p data/resources
cat > data/resources/all.yaml <<'END'
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: admin-secret}}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata: {name: admin}
spec:
  authentication:
    type: scram-sha-512
    password: {valueFrom: {secretKeyRef: {name: login, key: password}}}
END`

const gitGuideResources = `
kaas topics create orders --partitions 2
kaas quotas set --client-id loader producer_byte_rate=1048576
kaas configs set --group workers share.auto.offset.reset=earliest
echo '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}' > order.avsc
kaas schemas register orders-value order.avsc`

// gitGuideChange needs each of the guide's ACLs.
const gitGuideChange = `
sed -i 's/partitions: 3/partitions: 4, config: {retention.ms: -1}/' kafka/refunds.yaml
sed -i s/earliest/latest/ kafka/configs.yaml
sed -i s/1048576/2097152/ kafka/quotas.yaml
cp order.avsc kafka/
cat > kafka/more.yaml <<'END'
{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: returns}, spec: {}}
---
{apiVersion: kaas.io/v1alpha1, kind: KafkaUser, metadata: {name: billing}, spec: {}}
---
{apiVersion: kaas.io/v1alpha1, kind: KafkaSchema, metadata: {name: returns-value}, spec: {schemaFile: order.avsc}}
---
apiVersion: kaas.io/v1alpha1
kind: KafkaBrokerConfig
metadata: {name: all-brokers}
spec: {config: {log.retention.ms: 2592000000}}
END`

// TestJobOfTheGitGuide runs the page's commands as a super user, and then its CI job with the login
// that they create.
func TestJobOfTheGitGuide(t *testing.T) {
	t.Parallel()
	g := newGuideShell(t)
	address, registry := freeAddress(t), freeAddress(t)
	g.ours = strings.NewReplacer()
	sh := func(script string) string {
		t.Helper()
		out, err := g.run(script)
		if err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		return out
	}
	client := func(user, password string) string {
		return fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
			"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\n"+
			"schema.registry.url=http://%s\nbasic.auth.credentials.source=SASL_INHERIT\n", address, user, password, registry)
	}
	sh(fmt.Sprintf(gitGuideBroker, address, registry))
	g.startBroker("kaas broker server.properties")
	must(t, os.WriteFile(filepath.Join(g.dir, "admin.properties"), []byte(client("admin", "admin-secret")), 0o600))
	g.env = append(g.env, "KAAS_COMMAND_CONFIG=admin.properties")
	sh(gitGuideResources)
	t.Log(g.runPage("docs/git.md"))

	job := readGuideJob(g)
	job.client = client("ci", strings.TrimSpace(sh("{ set +x; } 2>/dev/null; cat ~/ci-password")))
	sh(gitGuideChange)
	job.expect("pull_request", "More", true, "returns-value", "billing", "all-brokers")
	job.expect("push", "More", true)
	job.expect("push", "Again", true, "Nothing has changed")

	sh("seq 5 | kaas produce refunds; cp kafka/refunds.yaml .")
	sh("sed -i 's/partitions: 4/partitions: 1/' kafka/refunds.yaml")
	job.expect("pull_request", "Fewer [data loss]", false, "partitions cannot be removed")
	sh("sed 's/-1/604/' refunds.yaml > kafka/refunds.yaml")
	job.expect("pull_request", "Shorter", false, "falls from unlimited to 604 ms")
	job.expect("push", "Shorter", false)

	sh("rm kafka/refunds.yaml")
	job.expect("pull_request", "Remove", false, "the topic is deleted", "5 records")
	job.expect("pull_request", "Remove [data loss]", true, "the topic is deleted")
	job.expect("push", "Merge\n\nRemove [data loss]", true)
	sh("kaas topics list > topics.txt; test -z \"$(grep refunds topics.txt)\"; cp refunds.yaml kafka/")
	job.expect("push", "Revert", true)
	sh(`test "$(kaas consume refunds --from-beginning --exit | wc -l)" = 5`)
}
