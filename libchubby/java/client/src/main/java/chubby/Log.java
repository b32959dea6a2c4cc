package chubby;

import java.util.ResourceBundle;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** The logger named "chubby". A log handler that throws loses the message and nothing else. */
final class Log implements System.Logger {
    private final System.Logger target = System.getLogger(getName());
    /** The parent of the loggers of the relocated gRPC and Netty. */
    private final Logger bundled = Logger.getLogger(Log.class.getPackageName() + ".internal");

    /** Netty logs in static initializers, where an exception would disable it forever. */
    private final class Shield extends Handler {
        @Override
        public void publish(LogRecord entry) {
            for (Logger above = bundled.getParent(); above != null;
                    above = above.getUseParentHandlers() ? above.getParent() : null) {
                try {
                    for (Handler handler : above.getHandlers()) {
                        handler.publish(entry);
                    }
                } catch (Throwable e) {
                    // There is nowhere to report a failure of the log.
                }
            }
        }

        @Override
        public void flush() {
            // Nothing is buffered here.
        }

        /** A reset of the logging configuration removes and closes all handlers. */
        @Override
        public void close() {
            bundled.setUseParentHandlers(true);
        }
    }

    Log() {
        if (bundled.getUseParentHandlers()) {
            bundled.addHandler(new Shield());
            bundled.setUseParentHandlers(false);
        }
    }

    @Override
    public String getName() {
        return "chubby";
    }

    @Override
    public boolean isLoggable(Level level) {
        try {
            return target.isLoggable(level);
        } catch (Throwable e) {
            return false;
        }
    }

    @Override
    public void log(Level level, ResourceBundle bundle, String message, Throwable thrown) {
        try {
            target.log(level, bundle, message, thrown);
        } catch (Throwable e) {
            // There is nowhere to report a failure of the log.
        }
    }

    @Override
    public void log(Level level, ResourceBundle bundle, String format, Object... arguments) {
        try {
            target.log(level, bundle, format, arguments);
        } catch (Throwable e) {
            // There is nowhere to report a failure of the log.
        }
    }
}
