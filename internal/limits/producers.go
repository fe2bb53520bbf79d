package limits

import "time"

// ProducerRetry is how long a silent producer may still retry, so that a lack of memory does not
// make a partition forget it. With their defaults, Java gives up on a batch after 2 minutes
// (delivery.timeout.ms), and librdkafka after 5 (message.timeout.ms). franz-go never does, so
// producers are kept longer while they fit. A full broker admits new ones only as old ones reach
// this age, so a longer time would lower the rate that it sustains.
const ProducerRetry = 15 * time.Minute
