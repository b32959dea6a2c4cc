package chubby;

import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.MessageDigest;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads tls.crt, tls.key and ca.crt. Each connection reads them, so they may be replaced. */
final class Tls {
    private static final Pattern KEY = Pattern.compile(
            "-----BEGIN (RSA |EC |)PRIVATE KEY-----([A-Za-z0-9+/=\\s]+)-----END");
    private static final Pattern CERTIFICATE = Pattern.compile(
            "-----BEGIN [A-Z0-9 ]*CERTIFICATE-----([A-Za-z0-9+/=\\s]+)-----END");
    private static final int SEQUENCE = 0x30;
    private static final int OCTET_STRING = 0x04;
    private static final byte[] VERSION_0 = {0x02, 1, 0};

    /** The digest of the last key pair that matched, since the check costs milliseconds. */
    private static volatile byte[] lastMatch;

    private Tls() {
    }

    /** {@code irregularHost} is null unless the server needs a {@link ServerNameCheck}. */
    static ChannelCredentials credentials(Path directory, String irregularHost) {
        try {
            byte[] chain = Ini.bytes(directory.resolve("tls.crt"));
            byte[] authorities = Ini.bytes(directory.resolve("ca.crt"));
            CertificateFactory x509 = CertificateFactory.getInstance("X.509");
            if (x509.generateCertificates(new ByteArrayInputStream(authorities)).isEmpty()) {
                throw new GeneralSecurityException("ca.crt has no certificate");
            }
            X509Certificate[] own = certificates(x509, chain);
            byte[] keyText = Ini.bytes(directory.resolve("tls.key"));
            PrivateKey key = key(new String(keyText, StandardCharsets.ISO_8859_1),
                    own[0].getPublicKey());
            TlsChannelCredentials.Builder builder =
                    TlsChannelCredentials.newBuilder().keyManager(new ClientCertificate(own, key));
            if (irregularHost != null) {
                return builder.trustManager(new ServerNameCheck(irregularHost,
                        x509.generateCertificates(new ByteArrayInputStream(authorities)))).build();
            }
            return builder.trustManager(new ByteArrayInputStream(authorities)).build();
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "tls: " + directory
                    + " must have a certificate tls.crt, its key tls.key, and ca.crt: " + e, e);
        }
    }

    /** Skips whatever else the file contains, such as comments or the private key. */
    private static X509Certificate[] certificates(CertificateFactory x509, byte[] pem)
            throws GeneralSecurityException {
        List<Certificate> chain = new ArrayList<>();
        Matcher found = CERTIFICATE.matcher(new String(pem, StandardCharsets.ISO_8859_1));
        while (found.find()) {
            chain.add(x509.generateCertificate(
                    new ByteArrayInputStream(Base64.getMimeDecoder().decode(found.group(1)))));
        }
        if (chain.isEmpty()) {
            throw new GeneralSecurityException("tls.crt has no certificate in PEM");
        }
        return chain.toArray(X509Certificate[]::new);
    }

    private static PrivateKey key(String pem, PublicKey certified) throws GeneralSecurityException {
        Matcher found = KEY.matcher(pem);
        String algorithm = certified.getAlgorithm();
        if (!found.find()) {
            throw new GeneralSecurityException("tls.key has no key in PEM without a password");
        }
        if (!algorithm.equals("EC") && !algorithm.equals("RSA")) {
            throw new GeneralSecurityException("gRPC for Java needs an EC or RSA key, and this is "
                    + algorithm);
        }
        byte[] der = Base64.getMimeDecoder().decode(found.group(2));
        if (!found.group(1).isEmpty()) {
            // Java reads only PKCS #8. That is the older form together with the identifier of
            // its algorithm, which is also the first part of the certificate's public key.
            der = element(SEQUENCE, VERSION_0, firstPart(certified.getEncoded()),
                    element(OCTET_STRING, der));
        }
        PrivateKey key = KeyFactory.getInstance(algorithm)
                .generatePrivate(new PKCS8EncodedKeySpec(der));
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        digest.update(certified.getEncoded());
        byte[] pair = digest.digest(der);
        if (Arrays.equals(pair, lastMatch)) {
            return key;
        }
        Signature proof =
                Signature.getInstance(algorithm.equals("EC") ? "SHA256withECDSA" : "SHA256withRSA");
        proof.initSign(key);
        byte[] signature = proof.sign();
        proof.initVerify(certified);
        if (!proof.verify(signature)) {
            throw new GeneralSecurityException("tls.key is not the key of tls.crt");
        }
        lastMatch = pair;
        return key;
    }

    /** Returns the first element of a sequence in DER. It must have fewer than 128 bytes. */
    private static byte[] firstPart(byte[] sequence) {
        int start = 2 + (sequence[1] < 0 ? sequence[1] & 0x7f : 0);
        return Arrays.copyOfRange(sequence, start, start + 2 + sequence[start + 1]);
    }

    private static byte[] element(int tag, byte[]... parts) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        int size = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        out.write(tag);
        if (size > 0xff) {
            out.write(0x82);
            out.write(size >> 8);
        } else if (size > 0x7f) {
            out.write(0x81);
        }
        out.write(size);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }
}
