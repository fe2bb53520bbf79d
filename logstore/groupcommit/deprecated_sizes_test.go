package groupcommit

import "testing"

func TestWhichCommitsAreLarge(t *testing.T) {
	t.Parallel()
	// s is a commit of 4 KiB, L one of 10 MiB; j goes to the journal, f to the files.
	for commits, want := range map[string]string{
		"ssss":          "jjjj",
		"ssLss":         "jjfjj",
		"LLsLsLsL":      "ffffffff",
		"LLLLLLLLsssss": "ffffffffffffj",
	} {
		var sizes Sizes
		got := ""
		for _, c := range commits {
			got += map[bool]string{false: "j", true: "f"}[sizes.Large(map[rune]int64{'s': 4 << 10, 'L': 10 << 20}[c])]
		}
		if got != want {
			t.Errorf("%s went %s, want %s", commits, got, want)
		}
	}
}

func TestWhichLogsSyncTheirOwnFiles(t *testing.T) {
	t.Parallel()
	const fast, slow = 1 << 40, 30 << 10
	// A commit has one batch: s of 4 KB, m of 40 KB, B of 64 KB. 5 has five of 16 KB.
	for _, c := range []struct {
		limitBytes    int64
		commits, want string
	}{
		{fast, "BBBBBBB", "jjjjjff"},
		{fast, "BBBBBBBmmmmmmmmss", "jjjjjffffffffffjj"},
		{fast, "mmmmmmmmmmmm", "jjjjjjjjjjjj"},
		{fast, "55555555", "jjjjjjjj"},
		{slow, "55555555", "jfffffff"},
		{slow, "ssssssss", "jjjjjjjj"},
		{fast, "BsssBsssBsssB", "jjjjjjjjjjjjj"},
	} {
		var sizes Sizes
		got := ""
		for _, commit := range c.commits {
			batches, bytes := 1, map[rune]int{'s': 4000, 'm': 40_000, 'B': 64_000, '5': 16_000}[commit]
			if commit == '5' {
				batches = 5
			}
			for range batches {
				sizes.Appended(bytes)
			}
			sizes.Large(int64(batches * bytes))
			direct := sizes.Direct(c.limitBytes)
			if sizes.SyncsOften() != direct {
				t.Errorf("%s: direct is %v, and SyncsOften is not", c.commits, direct)
			}
			got += map[bool]string{false: "j", true: "f"}[direct]
		}
		if got != c.want {
			t.Errorf("%s with a limit of %d went %s, want %s", c.commits, c.limitBytes, got, c.want)
		}
	}
}
