package jsontree

import (
	"errors"
	"strings"
	"testing"
)

func TestTextKeepsItsOrderAndItsNumbers(t *testing.T) {
	v, err := Parse([]byte(` {"b": [1.50, 1E2, -0, {}], "a": "\u00fc\ud83d\ude00\\\u001f", "": null}`))
	if err != nil {
		t.Fatal(err)
	}
	for got, want := range map[string]string{
		string(v.Append(nil, Style{})):             `{"b":[1.50,1E2,-0,{}],"a":"ü😀\\\u001F","":null}`,
		string(v.Append(nil, Style{Sorted: true})): `{"":null,"a":"ü😀\\\u001F","b":[1.50,1E2,-0,{}]}`,
		v.Canonical(): `{"":null,"a":"ü😀\\\u001F","b":[1.5,100,0,{}]}`,
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOnlyLenientParsingLosesAPart(t *testing.T) {
	for _, c := range []struct{ text, refusal, lenient string }{
		{`{"a":1,"b":2,"\u0061":3}`, `"a" is given twice`, `{"a":3,"b":2}`},
		{`"\\\ud83dx"`, `\ud83d is only half of a character`, "\"\\\\\ufffdx\""},
		{`{"\ude00":1}`, `\ude00 is only half of a character`, "{\"\ufffd\":1}"},
		{"\"\xff\"", "it is not UTF-8", "\"\ufffd\""},
	} {
		if _, err := Parse([]byte(c.text)); err == nil || err.Error() != c.refusal {
			t.Errorf("%s: %v, want %s", c.text, err, c.refusal)
		}
		v, err := ParseLenient([]byte(c.text), nil)
		if err != nil || string(v.Append(nil, Style{})) != c.lenient {
			t.Errorf("%s: %v, %v, want %s", c.text, v, err, c.lenient)
		}
	}
}

func TestLocate(t *testing.T) {
	locate := func(text string) error {
		_, err := Parse([]byte(text))
		return Locate([]byte(text), err)
	}
	if err := locate("[\n1,\n]"); !strings.HasPrefix(err.Error(), "line 3 is not valid JSON") {
		t.Error(err)
	}
	if err := locate(strings.Repeat("[", MaxDepth+1)); !errors.Is(err, ErrTooDeep) {
		t.Error(err)
	}
	if _, err := Parse([]byte(strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth))); err != nil {
		t.Error(err)
	}
}
