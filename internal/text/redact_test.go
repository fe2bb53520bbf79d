package text

import "testing"

func TestURL(t *testing.T) {
	for value, want := range map[string]string{
		"https://ann:pw@host:4040/a":        "https://[hidden]@host:4040/a",
		"https://token@host/a@b":            "https://[hidden]@b",
		"http://ann@example:p/w, #@x@host":  "http://[hidden]@host",
		"http://ann:p?w@host":               "http://[hidden]",
		"ann:pw@host:4040":                  "[hidden]@host:4040",
		"http://one,http://ann:pw@two":      "http://[hidden]@two",
		"https://host/keys?key=pw":          "https://host/keys?[hidden]",
		"https://host/keys?user=a@b&key=pw": "https://[hidden]",
		"https://host:1/keys":               "https://host:1/keys",
		"s3://bucket/team@site":             "s3://bucket/team@site",
		"file:/home/a@b/keys":               "file:/home/a@b/keys",
	} {
		if got := RedactSetting("some.url", value); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	if got := RedactSetting("super.users", "User:ann@example"); got != "User:ann@example" {
		t.Errorf("a principal became %s", got)
	}
}

func TestText(t *testing.T) {
	got := RedactMessage(`Post "http://token@host/ingest?key=pw": ask ann@example`)
	if want := `Post "http://[hidden]@host/ingest?[hidden]": ask ann@example`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
