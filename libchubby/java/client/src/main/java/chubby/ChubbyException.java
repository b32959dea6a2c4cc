package chubby;

import chubby.internal.Wire;
import io.grpc.Status;
import java.util.Arrays;

/** A failure of a call. The message is for people; programs decide by {@link #code()}. */
public final class ChubbyException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** The cause of the failure. */
    private final ErrorCode code;

    ChubbyException(ErrorCode code, String message) {
        this(code, message, null);
    }

    ChubbyException(ErrorCode code, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
    }

    /**
     * Tells why the call failed.
     *
     * @return the cause
     */
    public ErrorCode code() {
        return code;
    }

    static ChubbyException of(Wire.Error error) {
        return new ChubbyException(codeOf(error), error.getMessage());
    }

    static ErrorCode codeOf(Wire.Error error) {
        return switch (error.getCode()) {
            case NOT_MASTER, EPOCH_CHANGED -> ErrorCode.UNAVAILABLE;
            case HANDLE_STALE -> ErrorCode.NODE_DELETED;
            case NOT_HELD -> ErrorCode.CANCELLED;
            case GUARD_FAILED, SEQUENCER_INVALID -> ErrorCode.LOCK_LOST;
            case UNRECOGNIZED -> error.getGrpcStatus() == Status.Code.UNAVAILABLE.value()
                    ? ErrorCode.UNAVAILABLE : ErrorCode.OTHER;
            default -> Arrays.stream(ErrorCode.values())
                    .filter(code -> code.name().equals(error.getCode().name()))
                    .findAny().orElse(ErrorCode.OTHER);
        };
    }

    /** Returns the same failure with the stack of the calling thread. */
    ChubbyException here() {
        return new ChubbyException(code, getMessage(), getCause());
    }

    /** Throws this failure unless it has the given code. */
    void unless(ErrorCode expected) {
        if (code != expected) {
            throw this;
        }
    }
}
