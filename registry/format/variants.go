package format

// Variants says how a schema relates to the texts that other programs make of it, and whether Java's
// clients can read it. The zero value is a schema that all print as Schema.Identity, and can read.
type Variants struct {
	// Content is equal for a schema and its print by Confluent's registry or by a Java client. Equal
	// Content implies an equal LookupKey. If it is empty, Identity takes its place.
	Content string
	// Positions has what Content and LookupKey leave out: the places of the types that a Protobuf text
	// implies without declaring them. It is empty if those follow all others.
	Positions string
	// MayBeReprint is set for a text with Positions. Java's print of a stored text moves the implied
	// types, so they need not be where a serializer has them.
	MayBeReprint bool
	// IsForeign is set if an implied type precedes a message, in a text that kaas has not printed. Of
	// the stored schemas, only those from another registry are like that.
	IsForeign bool
	// Reduced is the schema without what Confluent's registry drops from a descriptor. It is empty if
	// nothing would be dropped.
	Reduced string

	// Sorted returns what releases up to v0.7.0 stored for normalize=true. It is nil in a format where
	// that is Schema.Normalized.
	Sorted func() string

	// Values returns a key that is equal for schemas whose comparisons with any other find the same
	// altered values. It is nil in a format that has no such key.
	Values func() (string, error)

	// Unreadable names the part of Text on which Java's parser fails, and is empty if it does not.
	Unreadable string
	// MayStayUnreadable is set if the sender has no other way to write the schema.
	MayStayUnreadable bool
	// Respelled replaces a Text that Java's parser fails on or misreads. It may be unreadable too.
	Respelled string
}
