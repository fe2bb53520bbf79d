package registry

import "kaas/registry/state"

// An id's text is served for ever, and most readers use Java's parser, which fails on some valid
// Protobuf. So a new version gets a text that it can read.

// makeReadable replaces the parsed schema if Java's parser would fail on it or misread it.
func (c *candidate) makeReadable() error {
	if text := c.parsed.Variants().Respelled; text != "" {
		if err := c.parseAs(text, false); err != nil {
			return err
		}
	}
	flaw := c.parsed.Variants().Unreadable
	validates := c.config.ValidateNewSchemas == nil || *c.config.ValidateNewSchemas
	if flaw != "" && validates && !c.sent.mayStayUnreadable && c.notNew == nil {
		c.notNew = refuse(state.CodeInvalidSchema, "Invalid schema: Java's clients cannot read it, because it has %s. "+
			"Change that, or set validateNewSchemas to false for the subject if none of them reads it.", flaw)
	}
	return nil
}

func (c *candidate) javaWarnings() []string {
	if flaw := c.parsed.Variants().Unreadable; flaw != "" {
		return []string{"Java's clients cannot read this schema, because it has " + flaw + "."}
	}
	return nil
}

// replacesUnreadable reports whether a registration passes over an equal schema, so that it gets a new
// id with a text that Java can read.
func (c *candidate) replacesUnreadable(stored *state.Keys) bool {
	return stored.IsUnreadable && !c.parsed.keys.IsUnreadable && !c.isImport()
}
