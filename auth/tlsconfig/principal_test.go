package tlsconfig

import (
	"encoding/asn1"
	"testing"

	"kaas/internal/testkit/testutil"
)

var ruleCases = []struct{ rules, subject, want string }{
	{"", "CN=a,O=b", "CN=a,O=b"},
	{" , DEFAULT ,", "CN=a", "CN=a"},
	{"RULE:^CN=(.*?),OU=apps.*$/$1/L,\n DEFAULT", "CN=Billing,OU=apps,O=x", "billing"},
	{"RULE:^CN=(.*?),OU=apps.*$/$1/L,\n DEFAULT", "CN=Billing,OU=people", "CN=Billing,OU=people"},
	{"RULE:CN=a/first/, RULE:CN=(.*),O=(.*)/$1@$2_x/U", "CN=ab,O=c", "AB@C_X"},
	{`RULE:CN=(\w{1,3})\/(?<n>.*)/${n}\/$1/`, "CN=a/b", "b/a"},
	{`RULE:CN=(.*)/$10 $2 \$1 $0/`, "CN=a", "a0 $2 $1 CN=a"},
	{"RULE:.*/a/", "CN=b", "aa"},
	{"RULE:^.*$/a/", "CN=b", "a"},
	{"RULE:(.*)/$1/L", "CN=B", "cn=b"},
}

func TestRules(t *testing.T) {
	t.Parallel()
	for _, c := range ruleCases {
		rules, err := ParseRules(c.rules)
		testutil.Must(t, err)
		if got, err := rules.Apply(c.subject); got != c.want {
			t.Errorf("%q maps %q to %q (%v), want %q", c.rules, c.subject, got, err, c.want)
		}
	}
	for _, invalid := range []string{
		"default", "DEFAULT/L", "RULE:a/b", "RULE:a/b/LU", "RULE:a/b/ DEFAULT", "RULE:(/b/", "RULE:a)(b/c/", "RULE:(?!a)/b/", "RULE:a/$/", "RULE:a/${b}/",
	} {
		if _, err := ParseRules(invalid); err == nil {
			t.Errorf("%q is accepted", invalid)
		}
	}
}

func FuzzParseRules(f *testing.F) {
	for _, c := range ruleCases {
		f.Add(c.rules, c.subject)
	}
	f.Fuzz(func(t *testing.T, text, subject string) {
		rules, err := ParseRules(text)
		if err != nil {
			return
		}
		extended, err := ParseRules(text + ",DEFAULT")
		testutil.Must(t, err)
		want, err := rules.Apply(subject)
		if err != nil {
			want = subject
		}
		if got, err := extended.Apply(subject); err != nil || got != want {
			t.Errorf("with DEFAULT at the end, the name is %q (%v), want %q", got, err, want)
		}
	})
}

func TestDistinguishedNameAsInJava(t *testing.T) {
	t.Parallel()
	of := func(tag int, value string, oid ...int) attribute {
		return attribute{oid, asn1.RawValue{Tag: tag, Bytes: []byte(value)}}
	}
	text := func(id int, value string) attribute { return of(asn1.TagUTF8String, value, 2, 5, 4, id) }
	for want, subject := range map[string][]attributeSET{
		"":                              {},
		"O=x,CN=größe,C=DE":             {{text(6, "DE")}, {text(3, "größe")}, {text(10, "x")}},
		"CN=a+OU=b,DC=org":              {{of(asn1.TagIA5String, "org", 0, 9, 2342, 19200300, 100, 1, 25)}, {text(3, "a"), text(11, "b")}},
		`CN=\ a\,OU\=b\+\#\;\"\\ \00\ `: {{text(3, " a,OU=b+#;\"\\ \x00 ")}},
		"2.5.4.5=#0c0131,1.2.840.113549.1.9.1=#1603614062": {{of(asn1.TagIA5String, "a@b", 1, 2, 840, 113549, 1, 9, 1)}, {text(5, "1")}},
		// Java 17 garbles these two string types, because it reads them as UTF-8.
		"CN=ö,O=ö": {{of(asn1.TagT61String, "\xf6", 2, 5, 4, 10)}, {of(asn1.TagBMPString, "\x00\xf6", 2, 5, 4, 3)}},
	} {
		der, err := asn1.Marshal(subject)
		testutil.Must(t, err)
		if got, err := distinguishedName(der); err != nil || got != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	}
}
