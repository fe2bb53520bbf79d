package bench

import (
	"math/rand/v2"

	"kaas/bench/driver"
)

const stormPartitions = 100

// stormOf are small keyed produce requests of 1 to 10 records of 100 bytes.
func stormOf(address, topic string) *driver.Storm {
	return &driver.Storm{Address: address, Connections: 200, InFlight: 5, Check: driver.ProduceAnswer(topic), Frames: func(connection int) (frames [][]byte) {
		random := rand.New(rand.NewPCG(7, uint64(connection)))
		for i := range 20 {
			batch := driver.KeyedBatch(random, 1+i%10, 100)
			frames = append(frames, driver.ProduceFrame(topic, int32(random.IntN(stormPartitions)), 1, batch))
		}
		return frames
	}}
}

// smallFrames are produce requests of one batch to each of a topic's partitions.
func smallFrames(topic string, partitions int, acks int16, batchBytes int) (frames [][]byte) {
	batch, _ := driver.MakeBatch(rand.New(rand.NewPCG(5, 6)), batchBytes, min(batchBytes, 1024)-90)
	for p := range partitions {
		frames = append(frames, driver.ProduceFrame(topic, int32(p), acks, batch))
	}
	return frames
}

// stormLoad is the topic of the storms.
func stormLoad() driver.Load {
	return driver.Load{Topic: "storm", Partitions: stormPartitions, BatchBytes: 200, ValueBytes: 100}
}
