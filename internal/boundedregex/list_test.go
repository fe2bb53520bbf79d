package boundedregex

import "testing"

func TestCompileList(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ list, matches, other string }{
		{`x-1,u`, "u", "x-1,u"},
		{`.*[\-\.]internal , .*\.replica, __.*`, "a.replica", "a"},
		{`,a,,b,`, "b", ""},
		{`a{1,2},b`, "aa", "aaa"},
		{`a[,]b,c`, "a,b", "a|b"},
		{`[^],]`, "|", ","},
		{`[[:digit:]\],]`, ",", "|"},
		{`a\,b`, "a,b", "b"},
		{`a\\,b`, "b", `a\,b`},
		{`\[a,b\]`, "b]", "[a,b]"},
		{`\Qa,b\E,c`, "a,b", "a|b"},
	} {
		p, err := CompileList(c.list)
		if err != nil || !p.MatchString(c.matches) || p.MatchString(c.other) {
			t.Errorf("%+v: got %v, %v", c, p, err)
		}
	}
}
