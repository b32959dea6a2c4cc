package chubby_test

import (
	"net"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A relay is a proxy for a cell of one replica. It records, changes or refuses single messages.
type relay struct {
	onRequest func(*pb.ClientEnvelope) *pb.Error
	onReply   func(*pb.ServerEnvelope) (push *pb.ServerEnvelope)

	mu   sync.Mutex
	sent []string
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
			if refusal.Error != nil {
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
		for i, part := range message.Lanes {
			if reply := new(pb.ServerEnvelope); r.onReply != nil {
				push := r.onReply(must(reply, proto.Unmarshal(part.Envelope, reply)))
				if message.Lanes[i] = lane(reply); push != nil {
					message.Lanes = append(message.Lanes, lane(push))
				}
			}
		}
		r.mu.Lock()
		_ = down.SendMsg(message)
		r.mu.Unlock()
	}
}
