//go:build kubernetes

package brokers

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestCommandLineOnThreeBrokers(t *testing.T) {
	c := newCluster(t)
	c.Overrides = []string{"group.initial.rebalance.delay.ms=0"}
	c.Start(0, 1, 2)
	eventually(t, "all brokers have joined", func() bool { return len(c.picture(0).brokers) == 3 })
	for _, step := range []struct{ stdin, words, want string }{
		{"", "topics create orders --partitions 6", "created"},
		{"", "cluster", `(?s)BROKER.*\n0 .*\n1 .*\n2 `},
		{strings.Repeat("a:x\nb:x\nc:x\nd:x\ne:x\nf:x\ng:x\nh:x\n", 10), "produce orders --key-separator :", "^$"},
		{"", "consume orders --group billing --from-beginning --exit", `^(x\n){80}$`},
		{"", "groups list", "billing +classic +Empty"},
		{"", "groups reset billing --all-topics --to-earliest --execute", "NEW-OFFSET"},
		{"", "groups describe billing -o json", `"lag": 80,`},
		{"", "topics describe orders", `orders +5 +[012] `},
		// The first move may find a partition there already. The second cannot.
		{"", "topics move orders --partition 0,1,2,3,4,5 --to 0", `^(partition orders-\d (moved|unchanged)\n){6}$`},
		{"", "topics move orders --partition 0,1,2,3,4,5 --to 2", `^(partition orders-\d moved\n){6}$`},
		{"", "topics describe orders", `(orders +\d +2 .*\n){6}`},
		{"a:x\n", "produce orders --key-separator :", "^$"},
		{"", "consume orders --from-beginning --exit", `^(x\n){81}$`},
		{"", "groups delete billing", "deleted"},
		{"", "topics delete orders", "deleted"},
	} {
		cmd := exec.CommandContext(t.Context(), os.Getenv("KAAS_BIN"), append(strings.Fields(step.words), "--bootstrap", c.Node(1).Address)...)
		cmd.Stdin = strings.NewReader(step.stdin)
		if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile(step.want).Match(out) {
			t.Fatalf("kaas %s: %v, want %s in:\n%s", step.words, err, step.want, out)
		}
	}
}
