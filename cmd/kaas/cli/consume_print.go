package cli

import (
	"strconv"
	"strings"
	"time"
)

func (c *consumer) writeRecord(m *message) error {
	if c.printed++; c.escape {
		c.shown.clear()
	}
	if c.Format != nil {
		_, err := c.out.Write(c.Format(c.out.AvailableBuffer(), &m.Record, m.logAppendTime))
		return err
	}
	if c.session.JSON {
		_, err := c.json.Write(appendRecord(c.out.AvailableBuffer(), m))
		return err
	}
	c.explainRecord(m)
	line := c.out.AvailableBuffer()
	for i, field := range c.Print {
		if i > 0 {
			line = append(line, c.Separator...)
		}
		if data := c.fieldOf(m, field); c.escape && !c.Raw {
			line = append(line, Escape(string(data))...)
		} else {
			line = append(line, data...)
		}
	}
	if !c.Raw {
		line = append(line, '\n')
	}
	_, err := c.out.Write(line)
	return err
}

// explainedRecords is the number of notices of each kind about single records.
const explainedRecords = 10

// explainRecord says on stderr what a line of plain output has no place for.
func (c *consumer) explainRecord(m *message) {
	s := &c.scan
	if invalid := m.Invalid(); invalid != nil {
		s.invalid++
		if s.invalid <= explainedRecords {
			c.shown.clear()
			c.session.notice("%s is invalid: %v", m.place(), invalid)
		}
	} else if problem := m.Problem(); problem != nil && !c.Raw && s.explained < explainedRecords {
		s.explained++
		c.session.notice("%s is shown raw: %v", m.place(), problem)
	}
}

func (c *consumer) fieldOf(m *message, name string) []byte {
	field := &m.Value
	switch name {
	case "timestamp":
		return time.UnixMilli(m.TimestampMs).UTC().AppendFormat(nil, "2006-01-02T15:04:05.000Z")
	case "topic":
		return []byte(m.Topic)
	case "partition":
		return strconv.AppendInt(nil, int64(m.Partition), 10)
	case "offset":
		return strconv.AppendInt(nil, m.Offset, 10)
	case "headers":
		pairs := make([]string, len(m.Headers))
		for i, h := range m.Headers {
			pairs[i] = string(h.Key) + "=" + string(h.Value)
		}
		return []byte(strings.Join(pairs, ","))
	case "key":
		field = &m.Key
	}
	if c.Raw {
		return field.Raw
	}
	return field.Text()
}
