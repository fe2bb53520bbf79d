package protobuf

import (
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// checkAnyText parses a text as a stored and as a new schema, and checks what holds for all of them.
func checkAnyText(t *testing.T, text string) {
	in := format.Input{Text: text, References: []format.Reference{optionsReference}}
	stored, storedErr := Parse(in)
	if storedErr == nil {
		formatted(t, stored, "ignore_extensions")
		judge(t, stored, stored)
	}
	in.New = true
	s, err := Parse(in)
	if err != nil {
		return
	}
	testutil.Must(t, storedErr)
	equal(t, "the identity as a stored schema", stored.Identity(), s.Identity())
	equal(t, "the verdict on itself", summary(judge(t, s, s)), "")
	in.Text = s.Identity()
	if _, err := Parse(in); !errors.Is(err, format.ErrTooComplex) { // full names count more
		checkRoundTrips(t, s, optionsReference)
	}
}

func FuzzText(f *testing.F) {
	for _, text := range samples {
		f.Add(text)
	}
	f.Add(proto3 + `message M { repeated AEntry a = 1 [(x).y = { z: -1 }];
		message AEntry { option map_entry = true; string key = 1; M value = 2 [(confluent.field_meta).doc = ""]; } }`)
	f.Add(proto3 + `package a-b.2; message 1M { map<string, a-b.2.1M> c-d = 1; enum E { 0X = 0; } optional E 2 = 2; }`)
	f.Fuzz(checkAnyText)
}

// The input is the descriptor itself, since few mutations of base64 reach the printer.
func FuzzDescriptor(f *testing.F) {
	for _, text := range samples {
		f.Add(mustParse(f, text, referencesOf(text)...).(*schema).descriptor)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		checkAnyText(t, base64.StdEncoding.EncodeToString(encoded))
	})
}

// Each byte of the input changes a generated schema, so that every pair reaches the checker.
func FuzzCompatibility(f *testing.F) {
	f.Add(uint64(1), []byte{1})
	f.Add(uint64(2), []byte{2, 3})
	f.Fuzz(func(t *testing.T, seed uint64, changes []byte) {
		r := rand.New(rand.NewPCG(seed, 0))
		first := randomSketch(r)
		second := first
		for _, change := range changes {
			second = second.changed(rand.New(rand.NewPCG(seed, uint64(change))))
		}
		reader, writer := mustParse(t, second.text(r)), mustParse(t, first.text(r))
		if verdict := judge(t, reader, writer); len(verdict.Problems) == 0 {
			testutil.Must(t, exchange(t, r, load(t, reader), load(t, writer), verdict.Altered))
		}
	})
}
