package coordinators

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/txn"
)

// InitProducerId (key 22), v0 to v5. Kafka: KafkaApis.handleInitProducerIdRequest,
// TransactionCoordinator.handleInitProducerId.
//
//   - TransactionalId Write; without one IdempotentWrite on the cluster or Write on any
//     topic (KIP-679).
//   - Without a transactional id every request gets a new producer id with epoch 0,
//     whatever timeout, id and epoch it carries (v3+; KIP-360), except that id and
//     epoch come together or not at all: INVALID_REQUEST. While the memory for producers is
//     short, a client that asks for many waits (producer_pace.go).
//   - With one: the empty id is INVALID_REQUEST, a timeout above
//     transaction.max.timeout.ms or not positive INVALID_TRANSACTION_TIMEOUT. An open
//     transaction is aborted first: CONCURRENT_TRANSACTIONS until that is complete.
//   - v4: PRODUCER_FENCED instead of INVALID_PRODUCER_EPOCH; v5: TRANSACTION_ABORTABLE.

func (c *Coordinators) initProducerIDAPI() codec.API {
	return codec.API{
		Key: 22, Name: "InitProducerId", MinVersion: 0, MaxVersion: 5, Class: codec.Pool, DataPlane: true, // the next block of ids may have to reach the disk
		EstimateBytes: codec.SmallEstimate,
		Handle:        codec.Decoded(c.initProducerID),
		Refuse: func(r *codec.Request, _ int16, throttleMs int32) {
			// The retriable error that producers know here (TransactionManager.InitProducerIdHandler).
			response := initProducerIDRefused(refusedCode)
			response.ThrottleMillis = throttleMs
			r.Respond(response)
		},
	}
}

func initProducerIDRefused(code int16) *kmsg.InitProducerIDResponse {
	response := kmsg.NewPtrInitProducerIDResponse()
	response.ErrorCode, response.ProducerID, response.ProducerEpoch = code, -1, -1
	return response
}

func (c *Coordinators) initProducerID(r *codec.Request, request *kmsg.InitProducerIDRequest) {
	if refused := c.checkInitProducerID(r, request); refused != nil {
		r.Respond(initProducerIDRefused(refused.Code))
		return
	}
	if request.TransactionalID != nil {
		c.initTransactional(r, request, txn.InitRequest{
			TransactionalID: *request.TransactionalID, TimeoutMs: request.TransactionTimeoutMillis,
			ProducerID: request.ProducerID, ProducerEpoch: request.ProducerEpoch, FreshProducerID: -1,
		})
		return
	}
	wait, granted := c.producerPace.turn(r.Session, r.ClientID, time.Now())
	response := initProducerIDRefused(refusedCode)
	if granted {
		response = c.initIdempotent()
	}
	if wait == 0 {
		r.Respond(response)
		return
	}
	c.producerPace.warned.Warn(c.logger, "a client waits for new producer ids, because the memory for "+
		"producers is short; make it reuse its producers, or raise the memory limit",
		"principal", r.Session.Principal, "host", r.Session.RemoteHost, "clientId", string(r.ClientID))
	c.producerPace.share.CountWaiting(1)
	time.AfterFunc(wait, func() {
		c.producerPace.share.CountWaiting(-1)
		r.Respond(response)
	})
}

func (c *Coordinators) initIdempotent() *kmsg.InitProducerIDResponse {
	id, err := c.nextProducerID()
	if err != nil {
		c.logger.Error("no new producer id: the block of ids could not be reserved on disk", "error", err)
		return initProducerIDRefused(kerr.CoordinatorNotAvailable.Code)
	}
	response := kmsg.NewPtrInitProducerIDResponse()
	response.ProducerID, response.ProducerEpoch = id, 0
	return response
}

// initTransactional asks the machine, a second time with a fresh producer id when it
// needs one.
func (c *Coordinators) initTransactional(r *codec.Request, request *kmsg.InitProducerIDRequest, init txn.InitRequest) {
	failed := func(code int16) { r.Respond(initProducerIDRefused(fencedFor(request.Version >= 4, code))) }
	c.transactions.submit(init.TransactionalID, func(m *txn.Machine, t *coord.Turn) {
		m.InitProducerID(t, init, coord.Once(t, func(result txn.InitResult) {
			c.markersUnderWay.attach(r, init.TransactionalID)
			switch {
			case result.NeedsProducerID:
				c.freshProducerID(func(id int64) {
					init.FreshProducerID = id
					c.initTransactional(r, request, init)
				}, failed)
			case result.Code != 0:
				failed(result.Code)
			default:
				response := kmsg.NewPtrInitProducerIDResponse()
				response.ProducerID, response.ProducerEpoch = result.ProducerID, result.ProducerEpoch
				r.Respond(response)
			}
		}))
	}, failed)
}

func (c *Coordinators) checkInitProducerID(r *codec.Request, request *kmsg.InitProducerIDRequest) *kerr.Error {
	if request.TransactionalID != nil {
		if !c.allowed(r, auth.OperationWrite, auth.ResourceTransactionalID, *request.TransactionalID) {
			return kerr.TransactionalIDAuthorizationFailed
		}
	} else if !c.mayWriteIdempotently(r) {
		auth.Denied(c.authorizer, r.API.Name, r.Session.Principal, r.Session.RemoteHost, auth.OperationIdempotentWrite, auth.ResourceCluster, auth.ClusterName)
		return kerr.ClusterAuthorizationFailed
	}
	switch {
	case (request.ProducerID == -1) != (request.ProducerEpoch == -1):
		return kerr.InvalidRequest
	case request.TransactionalID == nil:
		return nil
	case *request.TransactionalID == "":
		return kerr.InvalidRequest
	case request.TransactionTimeoutMillis <= 0 || request.TransactionTimeoutMillis > c.config.TransactionMaxTimeoutMs:
		return kerr.InvalidTransactionTimeout
	}
	return nil
}

// mayWriteIdempotently: IdempotentWrite on the cluster, or, since KIP-679, Write
// on any topic at all, whether it exists or not.
func (c *Coordinators) mayWriteIdempotently(r *codec.Request) bool {
	if c.visible(r, auth.OperationIdempotentWrite, auth.ResourceCluster, auth.ClusterName) {
		return true
	}
	return c.authorizer.AuthorizeByResourceType(r.Session.Principal, r.Session.RemoteHost, auth.OperationWrite, auth.ResourceTopic)
}
