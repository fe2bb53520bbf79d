package state

import (
	"cmp"
	"strings"
)

// GlobalContext has the settings that all contexts fall back to. It has no subjects.
const GlobalContext = ".__GLOBAL"

// Split takes ":.context:name" apart. The default context is "", and any other begins with a dot.
// The name is empty if the text names only a context.
func Split(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return "", subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	if context == "." {
		return "", name
	}
	return context, name
}

// Join is the reverse of Split.
func Join(context, name string) string {
	if context == "" && !strings.HasPrefix(name, ":.") {
		return name
	}
	return ":" + ContextName(context) + ":" + name
}

// Canonical returns the one spelling of a subject by which an image knows it.
func Canonical(subject string) string { return Qualify("", subject) }

// Qualify puts a subject into a context, unless it names its own.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		return Join(Split(subject))
	}
	return Join(context, subject)
}

// ContextOf returns the context of a subject.
func ContextOf(subject string) string {
	context, _ := Split(subject)
	return context
}

// ContextName returns a context as the API shows it, where the default one is ".".
func ContextName(context string) string {
	return cmp.Or(context, ".")
}

// ParseContext accepts "name", ".name" and ":.name:".
func ParseContext(text string) string {
	text = strings.TrimSuffix(strings.TrimPrefix(text, ":"), ":")
	if text = strings.TrimPrefix(text, "."); text == "" {
		return ""
	}
	return "." + text
}

// describe names a subject or a context in a message.
func describe(subject string) string {
	context, name := Split(subject)
	switch {
	case subject == "":
		return "The registry"
	case name == "":
		return "Context '" + context + "'"
	}
	return "Subject '" + subject + "'"
}
