package protobuf

import (
	"fmt"
	"regexp"
	"testing"

	"google.golang.org/protobuf/types/descriptorpb"
)

// declaredPaths counts as Java's deserializer does. It takes a text without comments.
func declaredPaths(text string) map[string]string {
	paths := map[string]string{}
	type scope struct {
		path  string
		count int
	}
	open := []scope{{}}
	for _, token := range regexp.MustCompile(`message (\w+) \{|[{}]`).FindAllStringSubmatch(text, -1) {
		inner := &open[len(open)-1]
		switch {
		case token[0] == "}":
			open = open[:len(open)-1]
		case token[1] == "":
			open = append(open, scope{path: "?"})
		default:
			paths[token[1]] = fmt.Sprint(inner.path, "/", inner.count)
			inner.count++
			open = append(open, scope{path: paths[token[1]]})
		}
	}
	return paths
}

// pathIn counts as a serializer does.
func pathIn(messages []*descriptorpb.DescriptorProto, name string) string {
	for i, m := range messages {
		if rest := pathIn(m.NestedType, name); m.GetName() == name || rest != "" {
			return fmt.Sprint("/", i, rest)
		}
	}
	return ""
}

func TestEveryFormHasThePositionsOfTheDescriptor(t *testing.T) {
	t.Parallel()
	const rest = " message Label {} message Damage {} "
	for _, text := range []string{
		proto3 + "message M { map<string, string> marks = 1;" + rest + "}",
		proto3 + "package p; message M { map<bool, M> b = 3; message A {} map<int32, A> a = 2;" + rest + "map<bool, A> z = 1; }",
		proto3 + "message A {} message M { map<bool, M> a = 1; message N { map<bool, M> a = 1;" + rest + "} }",
		proto2 + "message M { optional group G = 1 {} map<bool, E> a = 2;" + rest + "} enum E { X = 0; }",
		proto2 + "message M { oneof o { group G = 1 { map<bool, M> a = 1; message In {} } group H = 2 {} }" + rest + "}",
		proto2 + "extend M { optional group G = 5 {} } message M { extensions 5; }" + rest,
		edition + "option features.message_encoding = DELIMITED; " +
			"message M { map<string, int32> a = 1 [features.utf8_validation = NONE]; map<bool, M> b = 2;" + rest + "}",
	} {
		descriptor := generated(t, text)
		want := pathIn(descriptor.MessageType, "Label")
		identity := asStored(t, mustParse(t, text)).Identity()
		for _, sent := range []string{text, inBase64(t, descriptor), identity} {
			s := asStored(t, mustParse(t, sent))
			equal(t, "the identity", s.Identity(), identity)
			checkRoundTrips(t, s)
			for _, served := range []string{s.Text(), s.Normalized(), formatted(t, s, "ignore_extensions")} {
				equal(t, "the position in "+served, declaredPaths(served)["Label"], want)
			}
			load(t, s)
			equal(t, "the position in the descriptor", pathIn(descriptorOf(t, s).MessageType, "Label"), want)
			asSent := mustParse(t, text)
			equal(t, "the verdicts", summary(judge(t, s, asSent))+summary(judge(t, asSent, s)), "")
			if asSent.Identity() == s.Identity() || asSent.LookupKey() == s.LookupKey() {
				t.Errorf("%s is taken for %s", s.Text(), text)
			}
		}
	}
}

func TestTextStaysAsSentIfNoPositionDiffers(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		proto3 + "message M { message N {} /* last */ map<bool, N> a = 1; enum E { A = 0; } } message O {}",
		proto2 + "message M { message N {} optional group G = 1 {} }",
		proto3 + `message M { repeated AEntry a = 1;
			message AEntry { option map_entry = true; bool key = 1; N value = 2; } message N {} }`,
	} {
		equal(t, "the text", asStored(t, mustParse(t, text)).Text(), text)
	}
}
