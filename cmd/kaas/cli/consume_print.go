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
	const explainedRecords = 10
	if problem := m.Problem(); problem != nil && !c.Raw && c.scan.explained < explainedRecords {
		c.scan.explained++
		c.session.notice("%s is shown raw: %v", m.place(), problem)
	}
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
