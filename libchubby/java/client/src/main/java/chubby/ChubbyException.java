package chubby;

import chubby.internal.Wire;
import io.grpc.Status;
import java.util.Arrays;
import java.util.OptionalInt;

/** A failure of a call. The message is for people; programs decide by {@link #code()}. */
public final class ChubbyException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** The cause of the failure. */
    private final ErrorCode code;
    /** The index of the op that the cell has refused, or null. */
    private Integer failedOp;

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

    /**
     * Tells which op made {@link ChubbyClient#multi} fail.
     *
     * @return its index, from 0; or nothing if the failure is not that of one op
     */
    public OptionalInt failedOp() {
        return failedOp == null ? OptionalInt.empty() : OptionalInt.of(failedOp);
    }

    static ChubbyException of(Wire.Error error) {
        ChubbyException failure = new ChubbyException(codeOf(error), error.getMessage());
        failure.failedOp = error.hasFailedOp() ? error.getFailedOp() : null;
        return failure;
    }

    static ErrorCode codeOf(Wire.Error error) {
        return switch (error.getCode()) {
            case NOT_MASTER, EPOCH_CHANGED -> ErrorCode.UNAVAILABLE;
            case HANDLE_STALE -> ErrorCode.NODE_DELETED;
            case NOT_HELD -> ErrorCode.CANCELLED;
            case SEQUENCER_INVALID -> ErrorCode.LOCK_LOST;
            case UNRECOGNIZED -> error.getGrpcStatus() == Status.Code.UNAVAILABLE.value()
                    ? ErrorCode.UNAVAILABLE : ErrorCode.OTHER;
            default -> Arrays.stream(ErrorCode.values())
                    .filter(code -> code.name().equals(error.getCode().name()))
                    .findAny().orElse(ErrorCode.OTHER);
        };
    }

    /** Returns the same failure with the stack of the calling thread. */
    ChubbyException here() {
        return copyWith(getMessage());
    }

    /** Adds the path to a message of the cell that lacks it. */
    ChubbyException about(String path) {
        return getMessage().contains(path) ? this : copyWith(path + ": " + getMessage());
    }

    private ChubbyException copyWith(String message) {
        ChubbyException copy = new ChubbyException(code, message, getCause());
        copy.failedOp = failedOp;
        return copy;
    }

    /** Throws this failure unless it has the given code. */
    void unless(ErrorCode expected) {
        if (code != expected) {
            throw this;
        }
    }
}
