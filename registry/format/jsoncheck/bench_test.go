package jsoncheck

import (
	"bytes"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

const orderSchema = `{"title":"Order","type":"object","additionalProperties":false,"required":["id","customer","amount"],
	"properties":{"id":{"type":"integer","minimum":0},"customer":{"type":"string","maxLength":100},
		"amount":{"type":"number","multipleOf":0.01},"status":{"enum":["NEW","PAID","SHIPPED"]},"gift":{"type":"boolean"},
		"note":{"oneOf":[{"type":"null"},{"type":"string"}]},
		"items":{"type":"array","items":{"type":"object","required":["sku"],
			"properties":{"sku":{"type":"string","pattern":"^[A-Z]-\\d+$"},"count":{"type":"integer"}}}}}}`

// order has 200 bytes.
const order = `{"id":1234567,"customer":"Ada Lovelace","amount":249.95,"status":"PAID","gift":false,` +
	`"note":"Leave it at the \"back\" door, thank you!","items":[{"sku":"A-1001","count":2},{"sku":"B-2002","count":1}]}`

func TestValidRecordAllocatesNothing(t *testing.T) {
	testutil.SkipUnderRace(t) // sync.Pool drops values at random there
	c := mustCompile(t, orderSchema)
	record := []byte(order)
	allocations := testing.AllocsPerRun(100, func() {
		_, err := c.Check(record, format.CheckSteps(len(record)))
		testutil.Must(t, err)
	})
	if allocations > 0 {
		t.Errorf("%.0f allocations", allocations)
	}
}

func BenchmarkCheck(b *testing.B) {
	record := []byte(order)
	b.Run("checker", func(b *testing.B) {
		c := mustCompile(b, orderSchema)
		b.ReportAllocs()
		b.SetBytes(int64(len(record)))
		for b.Loop() {
			if _, err := c.Check(record, format.CheckSteps(len(record))); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("library", func(b *testing.B) {
		schema := librarySchema(b, orderSchema)
		b.ReportAllocs()
		b.SetBytes(int64(len(record)))
		for b.Loop() {
			value, err := library.UnmarshalJSON(bytes.NewReader(record))
			if err != nil || schema.Validate(value) != nil {
				b.Fatal("the library refuses the record")
			}
		}
	})
}
