package sasl

import (
	"strings"
	"testing"
)

func FuzzBearerMessage(f *testing.F) {
	f.Add(string(bearer("a.b.c")))
	f.Add("y,a=a=2Cb=3D,\x01host=h\x01auth=Basic x\x01auth=bearer  t \x01k=v\x01\x01")
	escape := strings.NewReplacer("=", "=3D", ",", "=2C")
	f.Fuzz(func(t *testing.T, message string) {
		user, token, err := parseBearerMessage(message)
		if err != nil {
			return
		}
		if token == "" || !strings.Contains(message, token) {
			t.Fatalf("the token is %q", token)
		}
		plain := "n,a=" + escape.Replace(user) + ",\x01auth=Bearer " + token + "\x01\x01"
		sameUser, sameToken, err := parseBearerMessage(plain)
		if err != nil || sameUser != user || sameToken != token {
			t.Fatalf("%q is read as %q and %q: %v", plain, sameUser, sameToken, err)
		}
	})
}
