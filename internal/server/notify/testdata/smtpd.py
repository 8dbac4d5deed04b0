"""Runs Debian's aiosmtpd on loopback until standard input closes.

Usage: smtpd.py CERT KEY DIR. Prints the port of each kind of listener as one line of JSON, and
writes each mail to DIR/RECIPIENT.
"""
import asyncio, json, logging, ssl, sys

from aiosmtpd.smtp import SMTP, AuthResult

cert, key, folder = sys.argv[1:]
logging.disable()
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(cert, key)


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown@"):
            return "550 no such user"
        if address.startswith("greylisted@"):
            return "451 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        with open(f"{folder}/{envelope.rcpt_tos[0]}", "wb") as f:
            f.write(envelope.content)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"afloat", b"SECRET-right"), handled=False)


async def main():
    loop = asyncio.get_running_loop()
    auth = dict(authenticator=authenticate, auth_required=True)
    starttls = dict(tls_context=context, require_starttls=True, **auth)
    ports = {}
    for name, tls, options in [
        ("plain", None, {}),
        ("starttls", None, starttls),
        ("login", None, dict(auth_exclude_mechanism=["PLAIN"], **starttls)),
        ("tls", context, dict(auth_require_tls=False, **auth)),
    ]:
        server = await loop.create_server(lambda o=options: SMTP(Handler(), hostname="test", **o), "127.0.0.1", 0, ssl=tls)
        ports[name] = server.sockets[0].getsockname()[1]
    print(json.dumps(ports), flush=True)
    await loop.run_in_executor(None, sys.stdin.read)


asyncio.run(main())
