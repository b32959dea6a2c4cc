package chubby;

import chubby.internal.Wire;
import com.google.protobuf.Any;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.util.Version;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.LogRecord;

/**
 * Initializes the classes that a session first needs after it has connected. If a static
 * initializer runs out of memory, the JVM refuses that class forever, and nothing could recover.
 * To find such classes after upgrading a dependency, run the tests with -Xlog:class+init.
 */
final class Preload {
    private static volatile boolean isDone;

    private final List<String> missing = new ArrayList<>();

    static void once() throws InterruptedException {
        if (!isDone) {
            new Preload().run();
            // An idle worker thread waits in this way, with classes that differ between JDKs.
            new SynchronousQueue<>().poll(1, TimeUnit.NANOSECONDS);
            // The first message that Netty logs may be about a full heap.
            new LogRecord(Level.INFO, "").getSourceClassName();
            isDone = true;
        }
    }

    /** Returns the classes that do not exist, which is normal in a minimized jar. */
    List<String> run() {
        // The prefixes come from classes, so they are also right in a relocated jar.
        String netty = Version.class.getPackageName().replaceFirst("util$", "");
        initialize(Wire.class.getName() + "$",
                "AcquireReply", "AcquireRequest", "CheckSequencerReply", "CheckSequencerRequest",
                "CloseReply", "CloseRequest", "Code", "CreateSessionReply",
                "CreateSessionRequest", "DeleteReply", "DeleteRequest", "DirEntry",
                "EndSessionReply", "EndSessionRequest", "Error", "Event", "EventKind", "Grant",
                "Header", "HeldLock", "HoldReport", "KeepAliveReply", "KeepAliveRequest",
                "LockMode", "MultiOp", "MultiOp$Kind", "MultiReply", "MultiRequest", "NodeKind",
                "OpenAcquire", "OpenReply", "OpenRequest", "OpenRequest$Create", "ReadDirReply",
                "ReadDirRequest", "ReadReply", "ReadRequest", "ReleaseReply", "ReleaseRequest",
                "SessionEnded", "Stat", "WaitEnded", "WaitReply", "WaitRequest", "WatchReply",
                "WatchRequest", "ClaimReply", "ClaimRequest", "ExtendRequest", "UnclaimReply",
                "UnclaimRequest", "Contender", "ContendersReply", "ContendersRequest", "OfferReply",
                "OfferRequest");
        initialize(Preload.class.getPackageName() + ".",
                "Acquisition", "Change$Kind", "ChubbyException$1", "ConnectionState",
                "ErrorCode", "FencedLock", "HostLookup", "HostTable", "Job", "LockEvent$Kind",
                "LockOptions", "LossInterrupt", "Search$1", "SessionFile", "Uptime", "Watch$1");
        initialize(Any.class.getPackageName() + ".",
                "Any", "LongArrayList", "UnknownFieldSet$Field");
        initialize(Status.class.getPackageName() + ".internal.",
                "ClientStreamListener$RpcProgress", "GrpcUtil$Http2Error", "NoopClientStream",
                "SimpleDisconnectError");
        initialize(netty + "buffer.",
                "CompositeByteBuf", "PoolArena$1", "PoolThreadCache$1", "PooledSlicedByteBuf",
                "SimpleLeakAwareByteBuf");
        initialize(netty + "handler.",
                "codec.http2.Http2ConnectionHandler$1",
                "codec.http2.Http2ConnectionHandler$ClosingChannelFutureListener",
                "ssl.SslCloseCompletionEvent");
        initialize(netty + "util.",
                "ResourceLeakDetector$DefaultResourceLeak", "ResourceLeakDetector$TraceRecord",
                "concurrent.PromiseNotifier", "internal.RecyclableArrayList");
        return missing;
    }

    private void initialize(String prefix, String... names) {
        for (String name : names) {
            try {
                Class.forName(prefix + name);
            } catch (ClassNotFoundException e) {
                missing.add(prefix + name);
            }
        }
    }
}
