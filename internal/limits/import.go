package limits

// ImportFileBytes is the largest file that kaas import reads.
//
// kubectl get -o yaml prints about 1.5 KB for a topic, so YAMLFileValues is reached first.
const ImportFileBytes = 64 << 20
