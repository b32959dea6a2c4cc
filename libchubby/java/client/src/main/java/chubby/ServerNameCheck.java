package chubby;

import java.io.IOException;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.net.ssl.X509TrustManager;

/**
 * Verifies a server whose host name the JDK refuses to compare, such as {@code shop_chubby}. The
 * JDK still validates the chain. The certificate must list exactly this DNS name.
 */
final class ServerNameCheck extends X509ExtendedTrustManager {
    private static final int DNS_NAME = 2;

    private final String host;
    private final X509TrustManager chains;

    ServerNameCheck(String host, Collection<? extends Certificate> authorities)
            throws GeneralSecurityException, IOException {
        this.host = host.replaceFirst("\\.$", "");
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        for (Certificate authority : authorities) {
            store.setCertificateEntry(Integer.toString(store.size()), authority);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        chains = (X509TrustManager) factory.getTrustManagers()[0];
    }

    /** Java rejects underscores, a hyphen at either end of a label, and names such as a.1b. */
    static boolean isNeededFor(String host) {
        return !HostLookup.isLiteral(host)
                && ("." + host + ".").matches(".*(_|\\.-|-\\.).*|.+\\.\\d[^.]*\\.+");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType)
            throws CertificateException {
        chains.checkServerTrusted(chain, authType);
        Collection<List<?>> names = chain[0].getSubjectAlternativeNames();
        if (names == null || names.stream().noneMatch(name -> name.get(0).equals(DNS_NAME)
                && host.equalsIgnoreCase((String) name.get(1)))) {
            throw new CertificateException("no subject alternative name matches " + host);
        }
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        checkServerTrusted(chain, authType);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        checkServerTrusted(chain, authType);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType)
            throws CertificateException {
        throw new CertificateException("a client does not accept connections");
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        checkClientTrusted(chain, authType);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        checkClientTrusted(chain, authType);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return chains.getAcceptedIssuers();
    }
}
