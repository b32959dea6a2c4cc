package chubby;

import java.util.ResourceBundle;

/** The logger named "chubby". A log handler that throws loses the message and nothing else. */
final class Log implements System.Logger {
    private final System.Logger target = System.getLogger(getName());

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
