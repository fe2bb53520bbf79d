package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
)

// StreamsGroupTopologyDescriptionUpdate (key 93), v0 (KIP-1331).
//
//   - It needs Group Read.
//   - Kafka stores descriptions only through a Java plug-in, and has none by default. kaas answers as
//     Kafka does then: no heartbeat asks for a description, and one that is sent gets UNSUPPORTED_VERSION.
func (c *Coordinators) streamsGroupTopologyDescriptionUpdateAPI() codec.API {
	return codec.API{
		Key: 93, Name: "StreamsGroupTopologyDescriptionUpdate", MinVersion: 0, MaxVersion: 0, Class: codec.Inline,
		Handle: codec.Decoded(c.streamsGroupTopologyDescriptionUpdate),
		Refuse: refuseWith(func() kmsg.Response {
			return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: refusedCode}
		}),
		Note: "UNSUPPORTED_VERSION, as in Kafka without a topology description plug-in",
	}
}

func (c *Coordinators) streamsGroupTopologyDescriptionUpdate(r *codec.Request, request *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) {
	response := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateResponse()
	if c.groupAllowed(r, auth.OperationRead, request.Group) {
		response.ErrorCode, response.ErrorMessage = kerr.UnsupportedVersion.Code, kmsg.StringPtr("The broker does not store topology descriptions.")
	} else {
		response.ErrorCode = kerr.GroupAuthorizationFailed.Code
	}
	r.Respond(response)
}
