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
