# SPDX-License-Identifier: Apache-2.0
"""Generates sets of Traefik's labels: valid ones, ones with one known fault, and arbitrary ones."""

import random

from proxy_rig import MIDDLEWARE, ROUTER, SERVICE, USERS

Labels = dict[str, str]

# SORT, the settings that it needs, and after "|" those that it may have. A value has no space.
MIDDLEWARES = f"""
addPrefix prefix=/a |
basicAuth users={USERS} | realm=shop removeHeader=true headerField=X-User
digestAuth users=ann:shop:a2688e031edb4be6a3797f3882655c05 | realm=shop removeHeader=1 headerField=X-User
buffering maxRequestBodyBytes=2000000 | memRequestBodyBytes=1000 maxResponseBodyBytes=0 memResponseBodyBytes=+1000
    retryExpression=IsNetworkError()&&Attempts()<2
chain middlewares=base |
circuitBreaker expression=NetworkErrorRatio()>0.5 | checkPeriod=100ms fallbackDuration=1m30s recoveryDuration=10
    responseCode=503
compress minResponseBodyBytes=1200 | excludedContentTypes=text/event-stream encodings=gzip,br defaultEncoding=gzip
compress includedContentTypes=text/html,text/css |
contentType autoDetect=true |
encodedCharacters allowEncodedSlash=true | allowEncodedBackSlash=t allowEncodedNullCharacter=F allowEncodedSemicolon=0
    allowEncodedPercent=TRUE allowEncodedQuestionMark=False allowEncodedHash=true
errors status=500-599,418 service=web | query=/{{status}}.html statusRewrites.418=400 statusRewrites.502-504=500
    errorRequestHeaders=X-A
forwardAuth address=http://web:8000/auth | trustForwardHeader=true authResponseHeaders=X-A,X-B forwardBody=true
    authResponseHeadersRegex=^X-[A-Z] authRequestHeaders=Accept maxResponseBodySize=-1 addAuthCookiesToResponse=a,b
    headerField=X-User maxBodySize=1000 preserveLocationHeader=true preserveRequestMethod=true authSigninURL=/in
    tls.insecureSkipVerify=true tls.caOptional=false
grpcWeb allowOrigins=* |
headers frameDeny=true | customRequestHeaders.X-A=b customRequestHeaders.status=1,2 customResponseHeaders.Server=
    accessControlAllowCredentials=true accessControlAllowHeaders=* accessControlAllowMethods=GET,PUT
    accessControlAllowOriginList=https://a.example accessControlAllowOriginListRegex=^https://[[:alpha:]]+\\.example$
    accessControlExposeHeaders=X-A accessControlMaxAge=100 addVaryHeader=true hostsProxyHeaders=X-Forwarded-Host
    sslProxyHeaders.X-Forwarded-Proto=https stsSeconds=0600 stsIncludeSubdomains=true stsPreload=true
    forceSTSHeader=true customFrameOptionsValue=SAMEORIGIN contentTypeNosniff=true browserXssFilter=true
    customBrowserXSSValue=0 contentSecurityPolicy=sandbox contentSecurityPolicyReportOnly=sandbox publicKey=k
    referrerPolicy=same-origin permissionsPolicy=camera=() isDevelopment=false featurePolicy=é😀 sslRedirect=false
    sslTemporaryRedirect=false sslHost=a.example sslForceHost=false allowedHosts=a.example
inFlightReq amount=10 | sourceCriterion.ipStrategy.depth=1 sourceCriterion.ipStrategy.ipv6Subnet=64
inFlightReq amount=10 | sourceCriterion.requestHost=true
ipAllowList sourceRange=127.0.0.0/8,::1,2001:db8::/32 | ipStrategy.excludedIPs=192.0.2.1 rejectStatusCode=403
ipWhiteList sourceRange=127.0.0.1 | ipStrategy=true
passTLSClientCert pem=true | info.notAfter=true info.notBefore=true info.sans=true info.serialNumber=true
    info.subject.country=true info.subject.organizationalUnit=true info.subject.domainComponent=true
    info.issuer.province=true info.issuer.locality=true info.issuer.organization=true info.issuer.commonName=true
rateLimit average=100 | burst=50 period=1.5s sourceCriterion.requestHeaderName=X-A
redirectRegex regex=^http://old/(.*) replacement=http://new/${{1}} | permanent=true
redirectScheme scheme=https | port=443 permanent=true
replacePath path=/b |
replacePathRegex regex=^/a/(.*) replacement=/b/$1 |
retry attempts=2 | timeout=1m initialInterval=100µs maxRequestBodyBytes=-1 status=502 disableRetryOnNetworkError=false
    retryNonIdempotentMethod=true
stripPrefix prefixes=/a,/b | forceSlash=false
stripPrefixRegex regex=/a/[0-9]+ |
"""
BALANCER = """server.scheme=http server.weight=2 server.preservePath=true sticky.cookie=true sticky.cookie.name=s
    sticky.cookie.secure=true sticky.cookie.httpOnly=true sticky.cookie.sameSite=lax sticky.cookie.maxAge=-1
    sticky.cookie.path=/ sticky.cookie.domain=a.example strategy=p2c passHostHeader=false
    responseForwarding.flushInterval=-1ms passiveHealthCheck.failureWindow=3s passiveHealthCheck.maxFailedAttempts=3
    healthCheck.path=/health healthCheck.status=200 healthCheck.scheme=http healthCheck.mode=http healthCheck.method=GET
    healthCheck.port=8000 healthCheck.interval=1h healthCheck.unhealthyInterval=1h healthCheck.timeout=1m
    healthCheck.hostname=a.example healthCheck.followRedirects=true healthCheck.headers.X-A=b"""
ROUTING = """entryPoints=web priority=42 observability.accessLogs=false observability.metrics=true tls=false
    observability.tracing=false observability.traceVerbosity=detailed ruleSyntax=v3"""
TREES = [
    "weighted.services[0].name=web weighted.services[0].weight=3 weighted.sticky.cookie.name=w",
    "highestRandomWeight.services[0].name=web highestRandomWeight.services[0].weight=1",
    "mirroring.service=web mirroring.mirrors[0].name=web mirroring.mirrors[0].percent=10 mirroring.mirrorBody=false",
    "failover.service=web failover.fallback=web failover.errors.status=500-599 failover.errors.maxRequestBodyBytes=9",
    "loadBalancer.server.url=http://web:8000 middlewares=base",
]
TCP = """routers.t.tls.passthrough=true routers.t.entryPoints=db routers.t.middlewares=few routers.t.priority=3
    middlewares.few.inFlightConn.amount=5 services.t.loadBalancer.server.port=5432 services.t.loadBalancer.server.tls=0
    services.t.loadBalancer.proxyProtocol.version=2 services.t.loadBalancer.terminationDelay=100
    services.t.loadBalancer.healthCheck.interval=1h services.t.loadBalancer.healthCheck.send=PING"""
HOSTS = ["Host(`N`)", "Host (`N`)", 'host("N")', "HOST(`N.`,)", "Host/* a */(\n`N`)", "!!Host(`N`)", "((Host(`N`)))",
         'Host("\\x68O")', 'Host("\\150O")', 'Host("\\u0048O")', "!(!Host(`N`) || Path(`/no`))", "Host(`N\r`)"]
TRUE = ["PathPrefix(`/`)", "Pathprefix(`/`)", "Method(`GET`)", "!Path(`/no`)", "ClientIP(`127.0.0.0/8`)",
        "PathRegexp(`^/[^)]*$`)", "!Header(`X-No`, `1`)", "!HeaderRegexp(`X-No`, `(a|b)`)", "!Query(`no`)",
        "!QueryRegexp(`no`, `.`)", "HostRegexp(`example`)", "(Path(`/`) ||\n Path(`/b`))"]
BAD_RULES = ["Host(`N`", "Host('N')", "Hots(`N`)", "hOst(`N`)", "Host(N)", "Host(`N`) &", "Host(`N`)\n&& Path(`/`)",
             "", "Host(`N`) && Path(`a`)", "Host(``)", 'Host("N\\.")', "Host(`N`) && PathRegexp(`(`)",
             "Host(`N`) Path(`/`)",
             "Host(`N`) && Header(`a`)", "Host(`N`) && ClientIP(`me`)", "Host(`N`) && Path(`/{a:(b)}`)"]
ODD_VALUES = ["", " ", ",", "true", "false", "yes", "0", "-1", "1", "1.5", "1e3", "0x10", "1_000", "9" * 18, "9" * 20,
              "-" + "9" * 18, "1ns", "-1s", "1d", "2562048h", ".s", "null", "~", "[]", "{}", "║", "║x║y", "a║b", "\x7f",
              "\x85", "\u2028", "\ufffe", "\x01", "a\nb", '"', "\\", "(", "*", "%zz", "web", "base", "m0", "tree",
              "web@http", "@", "a:b", "http://", "http://web:99999", "v2", "/", "500-", "0-999", "::/0"]
ODD_ENDS = [".", ".x", "[0]", "[0].x", "[x]", "[0][0]", "..x", ".<<", "\t", "\x01", "é", ".a" * 60]
ODD_KEYS = [MIDDLEWARE + "m0.plugin" + end for end in ("", ".p", ".p.a", ".p.a.b", ".p.a[0]", ".p.a[0].b", ".p.a[1][0]",
            ".p[0]", ".p.p", ".p.a.", ".P.A")] + [
    ROUTER + "site.tls", ROUTER + "site.tls.domains[0].main", ROUTER + "site.tls.domains[7].sans",
    ROUTER + "site.tls.options", ROUTER + "site.parentRefs", ROUTER + "x" * 200 + ".rule", ROUTER + "a\u2028b.rule",
    MIDDLEWARE + "😀.compress", MIDDLEWARE + "é \"\\.compress",
    SERVICE + "web.loadBalancer.servers[1].weight", SERVICE + "web.loadBalancer.serversTransport",
    SERVICE + "web.loadBalancer.sticky", SERVICE + "web.middlewares", SERVICE + "tree.weighted.healthCheck",
    SERVICE + "tree.failover.healthCheck", SERVICE + "tree.mirroring.healthCheck", MIDDLEWARE + "m0.compress",
    MIDDLEWARE + "m0.contentType", MIDDLEWARE + "base.chain.middlewares", "traefik.udp.middlewares.a.b",
    "traefik.udp.routers.u.entryPoints", "traefik.udp.services.u.loadBalancer.server.port",
    "traefik.udp.services.u.weighted.services[0].name", "traefik.tcp.services.t.weighted.services[0].name",
    "traefik.tcp.services.t.loadBalancer.proxyProtocol", "traefik.tcp.services.t.loadBalancer.healthCheck",
]


def settings(prefix: str, text: str) -> Labels:
    return {prefix + word.split("=", 1)[0]: word.split("=", 1)[1] for word in text.split()}


def some(rng: random.Random, labels: Labels) -> Labels:
    share = rng.choice([0, 0.3, 1])
    return {key: value for key, value in labels.items() if rng.random() < share}


def rule_of(rng: random.Random, host: str) -> str:
    """It matches a GET of / at that host, which begins with h."""
    parts = [rng.choice(HOSTS).replace("O\"", host[1:] + '"').replace("`N", "`" + host).replace('"N', '"' + host)]
    parts += rng.sample(TRUE, rng.randrange(3))
    rng.shuffle(parts)
    return rng.choice([" && ", "&&", " &&\n"]).join(parts) + rng.choice(["", "\n", " // end", f" || Host(`w.{host}`)"])


def valid(rng: random.Random, host: str) -> Labels:
    """The router `site` leads through the middleware `base` to the port 8000."""
    labels = {ROUTER + "site.rule": rule_of(rng, host), ROUTER + "site.service": "web"}
    labels |= {MIDDLEWARE + "base.headers.customResponseHeaders.X-Base": "1"}
    labels |= {SERVICE + "web.loadBalancer.server.port": "8000"}
    labels |= some(rng, settings(SERVICE + "web.loadBalancer.", BALANCER))
    labels |= some(rng, settings(ROUTER + "site.", ROUTING))
    names = [rng.choice(["base", "BASE", "base@docker", "base@swarm"])]
    for n, line in enumerate(rng.sample(MIDDLEWARES.replace("\n    ", " ").strip().splitlines(), rng.randrange(4))):
        sort, rest = line.split(" ", 1)
        needed, optional = rest.split("|")
        prefix = f"{MIDDLEWARE}m{n}.{sort}."
        labels |= settings(prefix, needed) | some(rng, settings(prefix, optional))
        names.append(f"m{n}")
    labels[ROUTER + "site.middlewares"] = rng.choice([",", ", "]).join(names)
    if rng.random() < 0.3:
        labels |= settings(SERVICE + "tree.", rng.choice(TREES)) | {ROUTER + "site.service": "tree"}
    if rng.random() < 0.2:
        labels |= settings("traefik.tcp.", TCP) | {"traefik.tcp.routers.t.rule": f"HostSNI(`{host}`) && !ALPN(`h9`)"}
    return labels | some(rng, {"traefik.enable": "true", "traefik.docker.network": "edge"})


def mistyped(rng: random.Random, word: str) -> str:
    at = rng.randrange(len(word))
    return word[:at] + rng.choice(["q" + word[at], "q"] if word[at].lower() != "q" else ["z"]) + word[at + 1 :]


def wrong(rng: random.Random, host: str) -> Labels:
    """One fault, after which the router `site` must not be served."""
    labels = valid(rng, host)
    key = rng.choice([key for key in labels if key.startswith("traefik.http.")])
    typed = [key for key in labels if labels[key] in ("8000", "1h", "42") or key.endswith("frameDeny")]
    way = rng.randrange(6)
    if way == 0:
        labels[ROUTER + "site.rule"] = rng.choice(BAD_RULES).replace("N", host)
    elif way == 1:
        labels[rng.choice(typed)] = rng.choice(["", "soon", "1,2", "80 80"])
    elif way == 2:
        labels[ROUTER + "site.middlewares"] += ",bsae"
    else:
        parts = key.split(".")
        at = rng.choice([1, 2, 4, 4, 4, 0] + [5] * (len(parts) > 5))
        parts[at] = mistyped(rng, parts[at])
        labels[".".join(parts)] = labels.pop(key)
    return labels


def arbitrary(rng: random.Random, host: str) -> Labels:
    labels = valid(rng, host)
    for _ in range(rng.choice([1, 1, 2, 4])):
        key = rng.choice(list(labels))
        way = rng.randrange(8)
        if way == 0:
            key += rng.choice(ODD_ENDS)
        elif way == 1:
            key = rng.choice([key.rsplit(".", 1)[0], key.upper()])
        elif way < 4:
            key = rng.choice(ODD_KEYS)
        labels[key[:240]] = rng.choice(ODD_VALUES)
    return labels


def shuffled(rng: random.Random, labels: Labels) -> Labels:
    """People write the names in either case."""
    lower = rng.random() < 0.5
    return {key.lower() if lower else key: value for key, value in rng.sample(list(labels.items()), len(labels))}
