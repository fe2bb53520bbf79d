package jsonschema

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func TestTextIsCompactAndNormalizedIsSorted(t *testing.T) {
	t.Parallel()
	const (
		text       = `{"type":"object","title":"é <a/> \"b\"\n","properties":{"b":{"maximum":1.50},"a":{"enum":[2,1]}}}`
		normalized = `{"properties":{"a":{"enum":[2,1]},"b":{"maximum":1.50}},"title":"é <a/> \"b\"\n","type":"object"}`
	)
	clean := mustParse(t, text)
	for _, saved := range []string{
		text,
		"\ufeff" + strings.ReplaceAll(text, ",", " ,\r\n\t") + "\r\n",
		strings.NewReplacer("é", `\u00e9`, "<a/>", `\u003ca\/>`).Replace(text),
	} {
		s := mustParse(t, saved)
		if s.Text() != text || s.Normalized() != normalized || s.Identity() != clean.Identity() {
			t.Errorf("%q is stored as %s, and normalized as %s", saved, s.Text(), s.Normalized())
		}
	}
	for other, wantFound := range map[string]bool{
		normalized: true,
		strings.Replace(text, "1.50", "15e-1", 1): true,
		strings.Replace(text, "1.50", "150", 1):   false,
		strings.Replace(text, "é", "e", 1):        false,
	} {
		s := mustParse(t, other)
		if s.Identity() == clean.Identity() || (s.LookupKey() == clean.LookupKey()) != wantFound {
			t.Errorf("%s has the wrong identity or lookup key", other)
		}
	}
}

func TestHalfASurrogatePairIsKept(t *testing.T) {
	t.Parallel()
	const text = `{"type":"string","pattern":"[\ud800-\udbff]"}`
	if s := mustParse(t, text); s.Text() != text || s.Normalized() != text {
		t.Errorf("got %s and %s", s.Text(), s.Normalized())
	}
}

// accepted has schemas as generators and people write them.
var accepted = []string{
	`true`, `false`, ``,
	`'properties':{'a':true,'b':false},'items':true,'not':false`,
	`D4,'id':'urn:a','title':'User',OBJ,CLOSED,'javaType':'shop.User','required':[],'properties':{` +
		`'name':{'oneOf':[{'type':'null','title':'Not included'},STR]},'tags':{'$ref':'#/definitions/Map(String,Tag)'}},` +
		`'definitions':{'Map(String,Tag)':{OBJ,'additionalProperties':{'$ref':'#/definitions/List[Tag]'}},'List[Tag]':{ARR}}`,
	`'$defs':{'Colour':{'enum':['red'],'title':'Colour','type':'string'}},OBJ,'properties':{` +
		`'colour':{'anyOf':[{'$ref':'#/$defs/Colour'},NULL],'default':null},'point':{ARR,'prefixItems':[INT,INT]},` +
		`'pet':{'discriminator':{'propertyName':'kind'},'oneOf':[{'const':1},{'const':2}]}}`,
	`OBJ,'connect.name':'a','confluent:tags':['PII'],'properties':{'$ref':STR,'$id':STR,'$schema':STR,'type':STR}`,
	`'type':'number','minimum':0,'exclusiveMinimum':true,'maximum':1.7976931348623157E308,'multipleOf':4.9E-324`,
	`'$schema':'urn:own','description':null,'examples':'a','format':'own','items':{'$schema':'urn:own'}`,
	`D20,'$id':'urn:a','properties':{'a':{'$id':'#/properties/a'}}`,
	`'properties':{'a':{'$id':'same.json'},'b':{'$id':'same.json'}}`,
	`'type':'string','type':['null','null'],'enum':[1,1],'required':['a','a'],'allOf':[]`,
	`'$ref':'http://json-schema.org/draft-07/schema#'`,
	`'pattern':'^[^]*\\]$','const':{'\ud800':1,'\ud801':1}`,
	`'pattern':'^(?<year>\\p{Digit}++)(?!0)\\h\\Q(\\E[a-z&&[^b]][](]\\k<year>$','patternProperties':{'(?i)[^]':{},'':{}}`,
}

func TestSchemasInUseAreAccepted(t *testing.T) {
	t.Parallel()
	for _, text := range accepted {
		s := mustParse(t, expand(text))
		// A new title makes the texts differ, so that the graphs are compared.
		retitled := mustParse(t, strings.Replace(s.Text(), `{"`, `{"$comment":"new","`, 1))
		if got := summary(mustJudge(t, s, retitled, format.CheckOptions{})); got != "" {
			t.Errorf("%s does not read itself: %s", text, got)
		}
	}
}

func TestWhatIsNoSchemaIsRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		``:                         "not valid JSON",
		"{\n\"type\":\n}":          "line 3",
		`{} {}`:                    "not valid JSON",
		"{\"title\":\"\xff\"}":     "UTF-8",
		`"string"`:                 "an object, true or false",
		`[{}]`:                     "an object, true or false",
		`null`:                     "an object, true or false",
		`{"type":"record"}`:        "'/type'",
		`{"properties":[]}`:        "'/properties'",
		`{"properties":{"a":"b"}}`: "'/properties/a'",
		`{"required":"a"}`:         "'/required'",
		`{"minLength":"1"}`:        "'/minLength'",
		`{"multipleOf":0}`:         "'/multipleOf'",
		`{"pattern":"[a"}`:         "not closed",
		`{"pattern":"a)"}`:         "has no (",
		`{"pattern":"*a"}`:         "nothing to repeat",
		`{"pattern":"a\\"}`:        "backslash",
		`{"$ref":"#/$defs/a"}`:     "#/$defs/a",
		`{"$ref":"a.json"}`:        `"a.json", which is not among`,
		`{"$schema":"draft-03"}`:   "draft 3",
	} {
		if _, err := Parse(format.Input{Text: text, New: true}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestAStoredSchemaWithFlawsIsServedButNotCompared(t *testing.T) {
	t.Parallel()
	stored, err := Parse(format.Input{Text: `{ "$ref": "lost.json" }`})
	testutil.Must(t, err)
	_, err = mustParse(t, `{}`).CanRead(stored, format.CheckOptions{})
	if stored.Text() != `{"$ref":"lost.json"}` || !strings.Contains(fmt.Sprint(err), "lost.json") {
		t.Errorf("got %s and %v", stored.Text(), err)
	}
}

func TestReferencesAreFoundByName(t *testing.T) {
	t.Parallel()
	const number = `{"type":"number"}`
	for _, c := range []struct {
		keywords   string
		references []string
	}{
		{`'$ref':'n.json'`, []string{"n.json", "\ufeff" + number + "\r\n"}},
		{`'$ref':'shop.Number'`, []string{"shop.Number", number}},
		{`'$ref':'./a/n.json'`, []string{"n.json", `false`, "a/n.json", number}},
		{`'$ref':'../n.json#'`, []string{"../n.json", number}},
		{`'$ref':'my number.json'`, []string{"my number.json", number}},
		{`'$ref':'https://shop.example/n.json'`, []string{"https://shop.example/n.json", number}},
		{`'$ref':'urn:shop:n'`, []string{"urn:shop:n", number}},
		{`'$ref':'urn:shop:n'`, []string{"number", `{"$id":"urn:shop:n","type":"number"}`}},
		{`D20,'$id':'https://shop.example/a/b.json','$ref':'n.json'`, []string{"https://shop.example/a/n.json", number}},
		{`D20,'$id':'urn:shop:order','$ref':'n.json'`, []string{"n.json", number}},
		{`'$ref':'all.json#/definitions/n'`, []string{"all.json", `{"definitions":{"n":{"$ref":"#/$defs/m"}},"$defs":{"m":` + number + `}}`}},
		{`'$ref':'all.json#n'`, []string{"all.json", `{"definitions":{"a":{"$id":"#n","type":"number"}}}`}},
		{`'$ref':'outer.json'`, []string{"inner.json", number, "outer.json", `{"$ref":"inner.json"}`}},
	} {
		var references []format.Reference
		for i := 0; i < len(c.references); i += 2 {
			references = append(references, format.Reference{Name: c.references[i], Text: c.references[i+1]})
		}
		s, integer := mustParse(t, expand(c.keywords), references...), mustParse(t, `{"type":"integer"}`)
		backward, forward := mustJudge(t, s, integer, format.CheckOptions{}), mustJudge(t, integer, s, format.CheckOptions{})
		if summary(backward) != "" || summary(forward) != "TYPE_NARROWED" {
			t.Errorf("%s is not a number: %v, %v", c.keywords, backward, forward)
		}
	}
}

func TestNoURLIsFetchedAndNoFileIsRead(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "any.json")
	testutil.Must(t, os.WriteFile(path, []byte("{}"), 0o600))
	for _, target := range []string{server.URL + "/any.json", "file://" + path, path} {
		// Each would be valid if the target were loaded.
		for _, keywords := range []string{
			`'$ref':'%s'`, `D20,'$dynamicRef':'%s'`, `D19,'$recursiveRef':'%s'`, `'additionalItems':{'$ref':'%s'}`,
			`'$id':'%s.other','items':{'$ref':'any.json'}`, `'$ref':'#/own','own':{'$schema':'file:%s'}`,
		} {
			text := fmt.Sprintf(expand(keywords), target)
			for _, in := range []format.Input{
				{Text: text, New: true},
				{Text: `{"$ref":"inner"}`, References: []format.Reference{{Name: "inner", Text: text}}, New: true},
			} {
				if _, err := Parse(in); !strings.Contains(fmt.Sprint(err), "not among the schema's references") {
					t.Errorf("%v: got %v", in, err)
				}
			}
		}
		mustParse(t, fmt.Sprintf(`{"$schema":%q,"$id":%[1]q}`, target))
	}
	if requests.Load() != 0 {
		t.Errorf("the server got %d requests", requests.Load())
	}
}
