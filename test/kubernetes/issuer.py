"""Plays cert-manager's issuers of the kinds selfSigned and ca. Like these it signs whatever the API
server has admitted, after a CertificateRequest of its service account."""
import base64
import datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

API = "cert-manager.io/v1"
ACCOUNT = "system:serviceaccount:cert-manager:cert-manager"
USAGES = {"server auth": ExtendedKeyUsageOID.SERVER_AUTH,
          "client auth": ExtendedKeyUsageOID.CLIENT_AUTH}
ISSUING = {"type": "Issuing", "status": "True"}
PEM = serialization.Encoding.PEM


def files_of(secret):
    return {name: base64.b64decode(text) for name, text in secret["data"].items()}


def sign(spec, authority):
    """Returns the files of a certificate. Without the files of an authority it signs itself."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, spec["commonName"])]
                        if "commonName" in spec else [])
    now = datetime.datetime.now(datetime.timezone.utc)
    draft = x509.CertificateBuilder(
        x509.load_pem_x509_certificate(authority["tls.crt"]).subject if authority else subject,
        subject, key.public_key(), x509.random_serial_number(), now - datetime.timedelta(minutes=1),
        now + datetime.timedelta(days=90))
    is_authority = spec.get("isCA", False)
    draft = draft.add_extension(x509.BasicConstraints(is_authority, None), True)
    draft = draft.add_extension(x509.KeyUsage(True, *[False] * 4, is_authority, *[False] * 3), True)
    if not is_authority:
        draft = draft.add_extension(x509.SubjectAlternativeName(
            [*map(x509.DNSName, spec.get("dnsNames", [])),
             *map(x509.UniformResourceIdentifier, spec["uris"])]), True)
        draft = draft.add_extension(
            x509.ExtendedKeyUsage([USAGES[u] for u in spec["usages"] if u in USAGES]), False)
    signer = serialization.load_pem_private_key(authority["tls.key"], None) if authority else key
    draft = draft.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
    draft = draft.add_extension(
        x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False)
    text = draft.sign(signer, hashes.SHA256()).public_bytes(PEM)
    return {"tls.crt": text, "ca.crt": authority["tls.crt"] if authority else text,
            "tls.key": key.private_bytes(PEM, serialization.PrivateFormat.PKCS8,
                                         serialization.NoEncryption())}


def renew(c, certificates):
    """Does what `cmctl renew` does, and waits for the new certificates."""
    paths = ["/apis/{}/namespaces/{namespace}/certificates/{name}".format(API, **thing["metadata"])
             for thing in certificates]
    for path in paths:
        c.call("PATCH", path, {"status": {"conditions": [ISSUING]}})
    c.wait_for("renewals", lambda: not any(is_issuing(c.call("GET", path)) for path in paths))


def is_issuing(certificate):
    return ISSUING in certificate.get("status", {}).get("conditions", [])


def annotations_of(spec):
    return {"cert-manager.io/uri-sans": ",".join(spec.get("uris", [])),
            "cert-manager.io/alt-names": ",".join(spec.get("dnsNames", [])),
            "cert-manager.io/issuer-name": spec["issuerRef"]["name"]}


class Issuer:
    """Like cert-manager, this reissues a certificate on request, or when its names or its issuerRef
    change, but not when the issuer's CA changes."""

    def __init__(self, cluster):
        self.cluster, self.done = cluster, set()

    def step(self):
        for certificate in self.cluster.all(API, "Certificate"):
            meta = certificate["metadata"]
            version = meta["uid"], meta["generation"]
            if version not in self.done and self.issue(certificate):
                self.done.add(version)

    def issue(self, certificate):
        """Returns whether the Secret is up to date."""
        c, meta, spec = self.cluster, certificate["metadata"], certificate["spec"]
        namespace, reference = meta["namespace"], spec["issuerRef"]
        path = f"/apis/{API}/namespaces/{namespace}/certificates/{meta['name']}"
        old = c.get("v1", "Secret", namespace, spec["secretName"])
        if old and (spec.get("isCA") or not is_issuing(certificate) and
                    annotations_of(spec).items() <= old["metadata"].get("annotations", {}).items()):
            return True
        kind = reference.get("kind", "Issuer")
        issuer = c.get(API, kind, namespace if kind == "Issuer" else None, reference["name"])
        authority = issuer and "ca" in issuer["spec"] and c.get(
            "v1", "Secret", namespace if kind == "Issuer" else "cert-manager",
            issuer["spec"]["ca"]["secretName"])
        if authority is None:
            return False
        c.create({"apiVersion": API, "kind": "CertificateRequest",
                  "metadata": {"name": spec["secretName"], "namespace": namespace},
                  "spec": {"issuerRef": reference}}, "?dryRun=All", ACCOUNT)
        files = sign(spec, authority and files_of(authority))
        secret = {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
                  "metadata": {"name": spec["secretName"], "namespace": namespace,
                               "annotations": annotations_of(spec)},
                  "data": {name: base64.b64encode(text).decode() for name, text in files.items()}}
        try:
            if old:
                c.call("PATCH", f"/api/v1/namespaces/{namespace}/secrets/{spec['secretName']}",
                       secret, ACCOUNT)
            else:
                c.create(secret, "", ACCOUNT)
        except Exception as refusal:
            if "ValidatingAdmissionPolicy" not in str(refusal):
                raise
            # cert-manager logs the refusal and retries. Tests read it from the status.
            c.call("PATCH", path, {"status": {"refusal": str(refusal)}})
            return False
        if is_issuing(certificate):
            c.call("PATCH", path, {"status": None})
        return True
