package chubby;

/**
 * The leader of an election.
 *
 * @param address what the leader has announced
 * @param token the fencing token of its term
 */
public record Leader(String address, long token) {
}
