import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.ClientCalls;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;

/** Calls the cell's health service with its own gRPC, before and after it uses the client. */
class GrpcHost {
    public static void main(String[] addresses) throws Exception {
        check(addresses[0]);
        app.App.main(addresses);
        check(addresses[0]);
    }

    private static void check(String address) throws IOException {
        String tls = System.getenv("CHUBBY_TLS");
        ManagedChannel channel = Grpc.newChannelBuilder(address, TlsChannelCredentials.newBuilder()
                .trustManager(new File(tls, "ca.crt"))
                .keyManager(new File(tls, "tls.crt"), new File(tls, "tls.key")).build()).build();
        var method = MethodDescriptor.newBuilder(new Message(), new Message())
                .setType(MethodDescriptor.MethodType.UNARY)
                .setFullMethodName("grpc.health.v1.Health/Check").build();
        Int32Value status = ClientCalls.blockingUnaryCall(channel, method,
                CallOptions.DEFAULT.withWaitForReady(), Int32Value.getDefaultInstance());
        System.out.println("own call: " + (status.getValue() != 0));
        channel.shutdownNow();
    }

    /** An empty health request and its reply are both encoded like an Int32Value. */
    private static class Message implements MethodDescriptor.Marshaller<Int32Value> {
        @Override
        public InputStream stream(Int32Value value) {
            return value.toByteString().newInput();
        }

        @Override
        public Int32Value parse(InputStream in) {
            try {
                return Int32Value.parseFrom(in);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
