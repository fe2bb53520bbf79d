package journal

// MERGED unwritten describes committed batches that the replay of a journal cannot write, because
// the volume is full.
//
// Their log must open all the same, or retention could not free the space that they wait for. So the
// recovery reads the log through an overlay, as if the file had them, and then gives them to the
// active segment as buffered bytes. The journal stays until they are synced.
