/** An application that names no module except the client's. */
module app {
    requires chubby;
}
