package jsontree

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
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

// Each text with one byte removed, replaced or cut off gets the verdict of encoding/json.
func TestSyntaxIsThatOfEncodingJSON(t *testing.T) {
	const sample = ` {"a":[-0.5e+10,0,12E3,true,false,null,{},[]], "bcd" : "x\n\u00e9\\", "efghi":{"a":""}} `
	var parser Parser
	for at := range len(sample) {
		texts := []string{sample[:at], sample[at:], sample[:at] + sample[at+1:]}
		for _, c := range []byte("\x00\x1f\t\v \"\\,:[]{}01-+.eEnu/") {
			texts = append(texts, sample[:at]+string(c)+sample[at+1:], sample[:at]+string(c)+sample[at:])
		}
		for _, text := range texts {
			var want any
			decoder := json.NewDecoder(strings.NewReader(text))
			decoder.UseNumber()
			wantErr := validate([]byte(text))
			v, err := parser.Parse([]byte(text))
			if fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("%q: got %v, want %v", text, err, wantErr)
			}
			if err != nil {
				continue
			}
			got := v.Native(func(v *Value) any {
				if v.Kind == Number {
					return json.Number(v.Text)
				}
				return v.Text
			})
			if err := decoder.Decode(&want); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%q: got %v, want %v, %v", text, got, want, err)
			}
		}
	}
}

func TestRepeatedNamesInLargeObjects(t *testing.T) {
	var members []string
	for n := range 2 * scannedMembers {
		members = append(members, fmt.Sprintf(`"m%d":0`, n))
		for _, repeated := range []int{0, n} {
			text := fmt.Appendf(nil, `{%s,"m%d":1,"last":2}`, strings.Join(members, ","), repeated)
			if _, err := Parse(text); err == nil {
				t.Errorf("%s is accepted", text)
			}
			v, err := ParseLenient(text, nil)
			if err != nil || len(v.Items) != n+2 || v.Items[repeated].Text != "1" {
				t.Errorf("%s: %v, %v", text, v, err)
			}
		}
	}
}

func TestParserAllocatesOnlyTheText(t *testing.T) {
	var parser Parser
	text := []byte(`{"id":7,"tags":["a","b"],"inner":{"x":null}}`)
	if allocations := testing.AllocsPerRun(10, func() { _, _ = parser.Parse(text) }); allocations > 1 {
		t.Errorf("%.0f allocations", allocations)
	}
}
