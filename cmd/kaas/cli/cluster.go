package cli

import "context"

type clusterDescription struct {
	ID                string              `json:"id"`
	Controller        int32               `json:"controller"`
	Topics            int                 `json:"topics"`
	Partitions        int                 `json:"partitions"`
	OfflinePartitions int                 `json:"offlinePartitions"`
	Brokers           []brokerDescription `json:"brokers"`
}

type brokerDescription struct {
	ID      int32   `json:"id"`
	Host    string  `json:"host"`
	Port    int32   `json:"port"`
	Rack    *string `json:"rack"`
	Leaders int     `json:"leaders"`
}

// DescribeCluster prints the brokers and how many partitions each leads.
func (s *Session) DescribeCluster(ctx context.Context) error {
	metadata, err := s.admin.Metadata(ctx)
	if err != nil {
		return err
	}
	c := clusterDescription{ID: metadata.Cluster, Controller: metadata.Controller, Topics: len(metadata.Topics), Brokers: []brokerDescription{}}
	leaders := map[int32]int{}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			c.Partitions++
			leaders[p.Leader]++
		}
	}
	c.OfflinePartitions = leaders[-1]
	cluster, brokers := table{heading: "CLUSTER CONTROLLER TOPICS PARTITIONS OFFLINE"}, table{heading: "BROKER HOST PORT RACK LEADERS"}
	cluster.add(c.ID, c.Controller, c.Topics, c.Partitions, c.OfflinePartitions)
	for _, b := range metadata.Brokers {
		c.Brokers = append(c.Brokers, brokerDescription{b.NodeID, b.Host, b.Port, b.Rack, leaders[b.NodeID]})
		brokers.add(b.NodeID, b.Host, b.Port, b.Rack, leaders[b.NodeID])
	}
	return s.print(c, cluster, brokers)
}
