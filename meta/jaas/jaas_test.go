package jaas

import (
	"reflect"
	"strings"
	"testing"
)

func TestSections(t *testing.T) {
	got, err := Sections("A{M required// it's {\n a = 'x;}' /* ; */ b=c;N optional;};\nB { M required a=\"open; };")
	if want := map[string][]string{"A": {"M required a = 'x;}' b=c;", "N optional;"}}; !reflect.DeepEqual(got, want) || err == nil {
		t.Errorf("%q, %v", got, err)
	}
}

// A search to the end of the text for each word would take longer than a test may.
func TestManyCommentsBetweenWords(t *testing.T) {
	if _, err := Parse(strings.Repeat("abcdefghijkl/**/", 1<<19)); err == nil {
		t.Error("no error")
	}
}
