package chubby_test

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A relay is a proxy for a cell of one replica. It records, changes, delays or refuses messages.
type relay struct {
	onRequest func(*pb.ClientEnvelope) *pb.Error
	onReply   func(*pb.ServerEnvelope) (push *pb.ServerEnvelope)

	losesPushes atomic.Bool

	mu       sync.Mutex
	sent     []string
	up, down interface{ SendMsg(any) error } // the newest stream
	diverted sync.Map                        // a channel for the answer, by call ID
}

// withhold is a result of onRequest: the relay neither passes the request on nor answers it.
var withhold = new(pb.Error)

// withholdingFirst returns a relay that gives the first request of one kind to the test instead.
func withholdingFirst[T any](kind func(*pb.ClientEnvelope) *T) (*relay, <-chan *pb.ClientEnvelope) {
	withheld, isDone := make(chan *pb.ClientEnvelope, 1), false
	return &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if isDone || kind(request) == nil {
			return nil
		}
		isDone = true
		withheld <- request
		return withhold
	}}, withheld
}

// deliver sends a withheld request to the cell. The test gets the answer, instead of the client.
func (r *relay) deliver(request *pb.ClientEnvelope) *pb.ServerEnvelope {
	reply := make(chan *pb.ServerEnvelope, 1)
	r.diverted.Store(request.CallId, reply)
	r.mu.Lock()
	must(0, r.up.SendMsg(&pb.Lanes{Lanes: []*pb.Lane{lane(request)}}))
	r.mu.Unlock()
	return <-reply
}

// answer sends the answer to a withheld request to the client.
func (r *relay) answer(reply *pb.ServerEnvelope) {
	r.mu.Lock()
	defer r.mu.Unlock()
	must(0, r.down.SendMsg(&pb.Lanes{Lanes: []*pb.Lane{lane(reply)}}))
}

// requests names the requests so far, except those that maintain the session.
func (r *relay) requests() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.sent, " ")
}

func (r *relay) client(t *testing.T, cell *chubbytest.Cell) *chubby.Client {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	relayed := *cell
	relayed.Config.Servers = []string{listener.Addr().String()}
	replica := must(grpc.NewClient(cell.Config.Servers[0],
		grpc.WithTransportCredentials(insecure.NewCredentials())))
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, down grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(down)
		if strings.HasSuffix(method, "/FindMaster") {
			reply := new(pb.FindMasterReply)
			if err := replica.Invoke(down.Context(), method, new(pb.FindMasterRequest), reply); err != nil {
				return err
			}
			reply.Address, reply.Servers = relayed.Config.Servers[0], relayed.Config.Servers
			return down.SendMsg(reply)
		}
		up, err := replica.NewStream(down.Context(),
			&grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
		if err == nil {
			go r.passReplies(up, down)
			r.passRequests(down, up)
		}
		return err
	}))
	go server.Serve(listener)
	t.Cleanup(func() { server.Stop(); replica.Close() })
	return relayed.Client(t)
}

func lane(envelope proto.Message) *pb.Lane {
	return &pb.Lane{Lane: 1, Envelope: must(proto.Marshal(envelope))}
}

func (r *relay) passRequests(down grpc.ServerStream, up grpc.ClientStream) {
	for message := new(pb.Lanes); down.RecvMsg(message) == nil; {
		r.mu.Lock()
		for _, part := range message.Lanes {
			request := new(pb.ClientEnvelope)
			fields := must(request, proto.Unmarshal(part.Envelope, request)).ProtoReflect()
			name := string(fields.WhichOneof(fields.Descriptor().Oneofs().ByName("request")).Name())
			if name != "keep_alive" && name != "find_master" && name != "create_session" {
				r.sent = append(r.sent, name)
			}
			refusal := &pb.ServerEnvelope{CallId: request.CallId}
			if r.onRequest != nil {
				refusal.Error = r.onRequest(request)
			}
			if name != "find_master" {
				r.up, r.down = up, down
			}
			if refusal.Error == withhold {
				continue
			} else if refusal.Error != nil {
				_ = down.SendMsg(&pb.Lanes{Lanes: []*pb.Lane{lane(refusal)}})
			} else {
				_ = up.SendMsg(&pb.Lanes{Lanes: []*pb.Lane{lane(request)}})
			}
		}
		r.mu.Unlock()
	}
}

func (r *relay) passReplies(up grpc.ClientStream, down grpc.ServerStream) {
	for message := new(pb.Lanes); up.RecvMsg(message) == nil; {
		passed := new(pb.Lanes)
		for _, part := range message.Lanes {
			reply := new(pb.ServerEnvelope)
			must(0, proto.Unmarshal(part.Envelope, reply))
			if taker, ok := r.diverted.LoadAndDelete(reply.CallId); ok {
				taker.(chan *pb.ServerEnvelope) <- reply
			} else if reply.CallId == 0 && r.losesPushes.Load() {
				continue
			} else if r.onReply == nil {
				passed.Lanes = append(passed.Lanes, part)
			} else {
				push := r.onReply(reply)
				if passed.Lanes = append(passed.Lanes, lane(reply)); push != nil {
					passed.Lanes = append(passed.Lanes, lane(push))
				}
			}
		}
		if len(passed.Lanes) == 0 {
			continue
		}
		r.mu.Lock()
		_ = down.SendMsg(passed)
		r.mu.Unlock()
	}
}
