/* SPDX-License-Identifier: Apache-2.0
 * The flags of conclave proxy up that both kinds of proxy share: the image, and the trusted addresses. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/number.h"
#include "cli/proxy/proxy.h"

#define TRUST_NONE "none"

static bool is_cidr(const char *text, size_t len) {
    char address[INET6_ADDRSTRLEN];
    struct in6_addr parsed;
    uint64_t bits;
    size_t address_len = strcspn(text, "/,");
    if (address_len >= sizeof address) return false;
    (void)snprintf(address, sizeof address, "%.*s", (int)address_len, text);
    bool is_ipv6 = strchr(address, ':') != NULL;
    if (inet_pton(is_ipv6 ? AF_INET6 : AF_INET, address, &parsed) != 1) return false;
    return address_len == len || number_parse(text + address_len + 1, len - address_len - 1, is_ipv6 ? 128 : 32, &bits);
}

static bool trusts_none(const struct flag_list *trust) {
    return trust->count == 1 && !strcmp(trust->items[0], TRUST_NONE);
}

static int trust_check(const char *list, struct err *err) {
    for (const char *item = list;; item++) {
        size_t len = strcspn(item, ",");
        if (!is_cidr(item, len))
            return err_set(err, ERR_INVALID,
                           "invalid --trust '%.60s': expected address ranges such as 10.0.0.0/8, or only " TRUST_NONE,
                           list);
        item += len;
        if (!*item) return 0;
    }
}

int traefik_settings_check(const struct traefik_settings *s, struct err *err) {
    if (s->acme_server && !text_begins(s->acme_server, "https://"))
        return err_set(err, ERR_INVALID, "invalid --acme-server: expected a URL that starts with https://");
    if (s->acme_email && (!strchr(s->acme_email, '@') || strpbrk(s->acme_email, " ,<>")))
        return err_set(err, ERR_INVALID, "invalid --acme-email: expected one address, such as admin@example.com");
    for (size_t i = 0; i < s->trust.count && !trusts_none(&s->trust); i++)
        if (trust_check(s->trust.items[i], err)) return err->code;
    return 0;
}

/* Traefik does not require a PROXY header from a trusted address, so one list serves load balancers and CDNs. */
static int trust_apply(struct service_client *c, const struct flag_list *trust, Spec *spec) {
    static const char *const entry_points[] = {"TRAEFIK_ENTRYPOINTS_WEB_", "TRAEFIK_ENTRYPOINTS_WEBSECURE_"};
    static const char *const options[] = {"FORWARDEDHEADERS", "PROXYPROTOCOL"};
    const char *list = trust->items[0];
    for (size_t i = 1; i < trust->count; i++)
        list = text_format(&c->arena, "%s,%s", list, trust->items[i]);
    for (size_t i = 0; i < ARRAY_SIZE(entry_points); i++) {
        if (!has_variable_with_prefix(spec, entry_points[i]))
            return err_set(&c->err, ERR_EXISTS,
                           "--trust requires the entry points web and websecure in the proxy's environment; set "
                           "trustedIPs in your own Traefik configuration instead");
        for (size_t k = 0; k < ARRAY_SIZE(options); k++) {
            const char *prefix = text_format(&c->arena, "%s%s", entry_points[i], options[k]);
            const char *name = text_format(&c->arena, "%s_TRUSTEDIPS", prefix);
            variables_remove(&c->arena, spec, text_format(&c->arena, "%s_INSECURE", prefix));
            if (trusts_none(trust))
                variables_remove(&c->arena, spec, name);
            else
                variable_set(&c->arena, spec, name, list);
        }
    }
    return 0;
}

int settings_apply(struct example *e, const struct traefik_settings *settings, Spec *spec) {
    if (settings->image) spec->image = (char *)settings->image;
    if (settings->trust.count && trust_apply(&e->client, &settings->trust, spec)) return e->client.err.code;
    bool is_deployed = e->stored && e->stored->image && spec->image && !strcmp(e->stored->image, spec->image);
    return is_deployed || !spec->image ? 0 : owner_check_image(&e->owner, spec->image);
}

/* Returns the tag and digest of Docker Hub's Traefik image, which may be "", or NULL for any other image. */
static const char *official_tag(const char *image) {
    static const char *const prefixes[] = {"docker.io/", "library/"};
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (text_begins(image, prefixes[i])) image += strlen(prefixes[i]);
    if (!strcmp(image, "traefik")) return "";
    return text_begins(image, "traefik:") ? image + strlen("traefik:") : NULL;
}

/* A tag without a minor version, such as v3 or latest, follows new releases by itself. */
static bool is_older(const char *tag, const char *pinned) {
    char *end, *pinned_end;
    tag += *tag == 'v';
    unsigned long major = strtoul(tag, &end, 10), pinned_major = strtoul(pinned + 1, &pinned_end, 10);
    if (end == tag) return false;
    if (major != pinned_major) return major < pinned_major;
    return *end == '.' && strtoul(end + 1, NULL, 10) < strtoul(pinned_end + 1, NULL, 10);
}

void image_update(struct example *e, const Spec *example, Spec *spec) {
    const char *tag = spec->image ? official_tag(spec->image) : NULL;
    if (!tag)
        service_note(&e->client, "the proxy keeps its custom image; to replace it with a copy of %s, pass --image",
                     example->image);
    else if (is_older(tag, official_tag(example->image)))
        spec->image = example->image;
    else
        e->up.images.pull = !strchr(tag, '@'); /* The tag may have a newer patch release. */
}
