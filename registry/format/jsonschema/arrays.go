package jsonschema

func (c *checker) compareArrays(out *outcome, reader, writer *node) {
	r, w := reader.array, writer.array
	if r.unique && !w.unique {
		out.refuse("UNIQUE_ITEMS_ADDED", step{keyword: "uniqueItems"}, "The reader needs unique items, and the writer does not")
	}
	c.compareContains(out, reader, writer)
	if len(r.tuple) > 0 || len(w.tuple) > 0 {
		c.compareTuples(out, r, w)
		c.compareAdditionalItems(out, r.rest, w.rest)
		return
	}
	if w.rest.kind == kindAny && r.rest.kind != kindAny {
		out.refuse("SCHEMA_ADDED", step{keyword: "items"}, "The reader has a schema for the items, and the writer has none")
	} else {
		out.include(step{keyword: "items"}, c.compareInner(r.rest, w.rest))
	}
	c.compareAdditionalItems(out, r.unusedAdditional, w.unusedAdditional)
}

func (c *checker) compareAdditionalItems(out *outcome, reader, writer *node) {
	c.compareAdditional(out, refused, "ADDITIONAL_ITEMS", "additionalItems", reader, writer)
}

// compareAdditional judges additionalItems or additionalProperties.
func (c *checker) compareAdditional(out *outcome, s severity, rule, keyword string, reader, writer *node) {
	switch at := (step{keyword: keyword}); {
	case reader.kind == kindAny || writer.kind == kindNever:
	case reader.kind == kindNever:
		out.report(s, rule+"_REMOVED", at, "The writer allows %s, and the reader does not", keyword)
	case writer.kind == kindAny:
		out.report(s, rule+"_NARROWED", at, "The reader has a schema for %s, and the writer allows any", keyword)
	default:
		out.include(at, c.compareInner(reader, writer))
	}
}

func (c *checker) compareTuples(out *outcome, reader, writer *array) {
	for i := range max(len(reader.tuple), len(writer.tuple)) {
		at := indexed("items", i)
		inner := c.compareInner(reader.item(i), writer.item(i))
		switch {
		case inner.severity != refused || i < min(len(reader.tuple), len(writer.tuple)):
			out.include(at, inner)
		case i >= len(writer.tuple) && writer.rest.kind == kindAny:
			out.refuse("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", at,
				"The reader has a schema for item %d, where the writer allows any value", i)
		case i >= len(writer.tuple):
			out.refuse("ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
				"The reader's item %d does not accept the writer's additional items", i)
		case reader.rest.kind == kindNever:
			out.refuse("ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", at,
				"The writer has item %d, which the reader lacks, and the reader allows no additional items", i)
		default:
			out.refuse("ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
				"The reader's additional items do not accept the writer's item %d", i)
		}
	}
}

func (a *array) item(index int) *node {
	if index < len(a.tuple) {
		return a.tuple[index]
	}
	return a.rest
}

// compareContains only warns. Confluent's registry does not look at these keywords.
func (c *checker) compareContains(out *outcome, reader, writer *node) {
	r, w := reader.array.contains, writer.array.contains
	if r == nil {
		return
	}
	implied := w != nil && c.compareInner(r, w).severity == clean
	for _, keyword := range []*boundKeyword{&minContains, &maxContains} {
		readerBound, writerBound := reader.bound(keyword), writer.bound(keyword)
		if readerBound != nil || writerBound != nil {
			implied = implied && readerBound != nil && writerBound != nil &&
				boundChange(*readerBound, *writerBound) == "" && c.same(r, w)
		}
	}
	if !implied {
		out.warn("CONTAINS_NARROWED", step{keyword: "contains"}, "The reader's \"contains\" may refuse arrays of the writer")
	}
}
