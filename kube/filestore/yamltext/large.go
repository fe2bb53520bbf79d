package yamltext

// largeDocumentBytes is the size from which documents are encoded one at a time. The YAML library
// takes a hundred times a document's size for that.
const largeDocumentBytes = 16 << 10

// largeDocumentTurn is a leaf lock. It belongs to the process, as the memory does.
var largeDocumentTurn = make(chan struct{}, 1)

// takeTurn waits until a document of this size may be encoded.
func takeTurn(documentBytes int) (done func()) {
	if documentBytes < largeDocumentBytes {
		return func() {}
	}
	largeDocumentTurn <- struct{}{}
	return func() { <-largeDocumentTurn }
}
