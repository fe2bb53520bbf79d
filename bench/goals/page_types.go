package goals

import "strings"

// PageTable is one generated table of the benchmark pages.
type PageTable struct {
	// Name is that of its marker comments.
	Name string
	// Rivals are compared with kaas in every row. Without any, a row has one value.
	Rivals []Rival
	// Across gives each load one line, and each label a column. Every load has the same labels.
	Across bool
	Rows   []PageRow
}

// Rival is a side whose column stands beside that of kaas.
type Rival struct {
	Side    string // as in the results
	Heading string
	// Verdict is the heading of the column that names the better side.
	Verdict string
	// Unsynced compares it with kaas without syncs, which gets a column too.
	Unsynced bool
}

// otherColumns are the sides that stand beside kaas.
func (t PageTable) otherColumns() (sides []Rival) {
	for _, rival := range t.Rivals {
		if rival.Unsynced {
			sides = append(sides, Rival{Side: UnsyncedSide, Heading: "kaas, unsynced"})
		}
		sides = append(sides, rival)
	}
	return sides
}

// PageRow is one figure of the results, with the words that a reader sees.
type PageRow struct {
	// Load says what ran, unless Label does.
	Load  string
	Label string

	// Scenario and Figure are names in the results.
	Scenario, Figure string
	// Side is that of the row's first value. It is empty for kaas.
	Side string
	// Floor is the side that does the same work without a broker, if there is one.
	Floor string
	// Unit replaces that of the results. A count or a ratio needs one.
	Unit string

	// Claim is what the better broker has, in the README's conclusion.
	Claim string
	// Cost is the format for the factor by which syncs make kaas worse, in that conclusion.
	Cost string
}

// Command is the name with which --rows runs the row's scenario. A scenario with several loads adds
// each load's name after a comma.
func (r PageRow) Command() string {
	name, _, _ := strings.Cut(r.Scenario, ", ")
	return name
}

// The units of figures for which the results have none.
const (
	bytesUnit    = "bytes"
	requestsUnit = "requests"
)
