package filestore

import (
	"errors"
	"fmt"

	"kaas/internal/limits"
	"kaas/internal/listtext"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// A user may have thousands of ACLs, and tools add them one by one. Parsing and encoding them all
// would make each change cost seconds. So a write folds away the entries that it leaves alone
// (see package listtext), from the YAML and from the JSON of spec.authorization. The ordinary code
// then changes and checks a manifest with a few entries, and the others are put back as they were
// written. Whatever cannot be folded takes the ordinary way at its full size.

// foldedFromBytes is the size of spec.authorization from which it is folded, about eight entries.
const foldedFromBytes = 768

const aclsField = "acls"

var errNotFoldable = errors.New("the folded ACLs do not fit into the changed manifest")

// aclOutline says where the entries of spec.authorization.acls stand. It is immutable.
type aclOutline struct {
	inJSON listtext.List
	inYAML []int32 // the Starts in the document, whose text is not kept
	column int
	values int // yamltext.EstimateValues of the document
}

// outlineOf returns nil unless each entry of authorization is one item of the document. checkFields
// must have found nothing in it: it may add entries, and its findings name their positions.
func outlineOf(document yamltext.Document, authorization meta.Raw) *aclOutline {
	inYAML, column := document.List("spec", "authorization", aclsField)
	inJSON := listtext.JSON(string(authorization), aclsField)
	if inYAML.Len() == 0 || inYAML.Len() != inJSON.Len() {
		return nil
	}
	return &aclOutline{inJSON, inYAML.Starts, column, yamltext.EstimateValues(document.Text)}
}

// aclFold is the fold for one write. A nil one folds nothing.
type aclFold struct {
	listtext.Fold
	outline *aclOutline
	wanted  meta.Raw
	folded  listtext.List // of wanted
}

// newACLFold returns the fold for a write that gives a user the ACLs of wanted, or nil.
func newACLFold(outline *aclOutline, wanted meta.Object) *aclFold {
	if outline == nil {
		return nil
	}
	f := &aclFold{outline: outline, wanted: authorizationOf(wanted)}
	var ok bool
	if f.Fold, f.folded, ok = listtext.FoldJSON(outline.inJSON, string(f.wanted), aclsField); !ok {
		return nil
	}
	return f
}

func authorizationOf(object meta.Object) meta.Raw {
	if user, ok := object.(*meta.KafkaUser); ok {
		return user.Spec.Authorization
	}
	return ""
}

// withAuthorization returns a shallow copy of a user.
func withAuthorization(object meta.Object, authorization meta.Raw) *meta.KafkaUser {
	user := *object.(*meta.KafkaUser)
	user.Spec.Authorization = authorization
	return &user
}

// shorten returns a user as it is and as it is wanted, without the folded entries. wanted may be nil.
func (f *aclFold) shorten(current, wanted meta.Object) (_, _ meta.Object) {
	if f == nil {
		return current, wanted
	}
	if wanted != nil {
		wanted = withAuthorization(wanted, meta.Raw(f.folded.Text))
	}
	return withAuthorization(current, meta.Raw(f.Cut(f.outline.inJSON))), wanted
}

// restore gives a changed short user all of its entries.
func (f *aclFold) restore(short meta.Object) meta.Object {
	if f == nil {
		return short
	}
	return withAuthorization(short, f.wanted)
}

// patch applies changes that were made for the short user to the whole text. It returns
// errNotFoldable unless the result means exactly the wanted ACLs.
func (f *aclFold) patch(text string, changes []yamltext.Change) (string, parsedDocument, error) {
	whole := listtext.List{Text: text, Starts: f.outline.inYAML}
	short := f.Cut(whole)
	document, err := yamltext.Patch(short, changes)
	if err != nil {
		return "", parsedDocument{}, errNotFoldable // the ordinary way reports it, with the right lines
	}
	parsed, err := manifestIn(document)
	outline := outlineOf(document, authorizationOf(parsed.object))
	if err != nil || parsed.note != "" || outline == nil || outline.column != f.outline.column || outline.inJSON.Text != f.folded.Text {
		return "", parsedDocument{}, errNotFoldable
	}
	outline.values += f.outline.values - yamltext.EstimateValues(short)
	if outline.values > limits.YAMLFileValues {
		return "", parsedDocument{}, errNotFoldable
	}
	whole = f.Restore(whole, listtext.List{Text: document.Text, Starts: outline.inYAML})
	outline.inYAML = whole.Starts
	outline.inJSON = listtext.List{Text: string(f.wanted), Starts: f.RestoreStarts(f.outline.inJSON, f.folded)}
	parsed.object, parsed.acls = f.restore(parsed.object), outline
	return whole.Text, parsed, nil
}

// patchManifest returns the changed text of a document, and what readManifest makes of it.
func patchManifest(text string, changes []yamltext.Change, fold *aclFold) (string, parsedDocument, error) {
	if fold != nil {
		return fold.patch(text, changes)
	}
	document, err := yamltext.Patch(text, changes)
	if err != nil {
		return "", parsedDocument{}, err
	}
	parsed, err := outlinedManifest(document)
	if err != nil {
		err = fmt.Errorf("the new content cannot be parsed: %w: %w", err, meta.ErrUnavailable)
	}
	return document.Text, parsed, err
}
