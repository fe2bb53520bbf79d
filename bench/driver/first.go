package driver

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

// FirstProduce asks for metadata until the topic has a leader, then produces.
func FirstProduce(address string, l Load) error {
	c, err := Dial(address)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.awaitLed([]string{l.Topic}, l.Partitions, true, 0); err != nil {
		return err
	}
	batch, _ := MakeBatch(rand.New(rand.NewPCG(1, 1)), l.BatchBytes, l.ValueBytes)
	if _, err := c.conn.Write(ProduceFrame(l.Topic, 0, l.Acks, batch)); err != nil {
		return err
	}
	answer, err := ReadAnswer(c.conn, c.answer)
	if err != nil {
		return err
	}
	// length, correlation id, number of topics, topic, number of partitions, index
	at := 4 + 4 + 4 + 2 + len(l.Topic) + 4 + 4
	if code := int16(binary.BigEndian.Uint16(answer[at:])); code != 0 {
		return fmt.Errorf("the first produce was answered with error %s", codeName(code))
	}
	return nil
}
