package bench

import (
	"io"
	"strings"
	"testing"
)

func TestKubernetesScenariosRunOnlyByName(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios() {
		if strings.HasPrefix(s.name, clusterScenario) {
			t.Errorf("%s is part of the default run", s.name)
		}
	}
	for rows, want := range map[string]int{"cluster": 5, "cluster-idle": 1} {
		if chosen, err := selected(rows); err != nil || len(chosen) != want {
			t.Errorf("%s selects %d scenarios, want %d: %v", rows, len(chosen), want, err)
		}
	}
}

func TestKubernetesScenarioFailsWithoutPrograms(t *testing.T) {
	chosen, err := selected("cluster-topics")
	if err != nil {
		t.Fatal(err)
	}
	for bin, want := range map[string]string{"": "KUBERNETES_BIN must name", t.TempDir(): "etcd: no such file"} {
		t.Setenv("KUBERNETES_BIN", bin)
		figures := chosen[0].measure(t.Context(), options{Topics: 100}, io.Discard)
		if last := figures[len(figures)-1]; last.Verdict != failed || !strings.Contains(last.Note, want) {
			t.Errorf("KUBERNETES_BIN=%q: verdict %q, note %q", bin, last.Verdict, last.Note)
		}
	}
}
