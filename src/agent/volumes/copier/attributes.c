/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/attributes.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "agent/volumes/copier/file_metadata.h"

#define ACCESS_ACL  "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"
#define ACL_ENTRIES ((XATTR_SIZE_MAX - sizeof(struct posix_acl_xattr_header)) / sizeof(struct posix_acl_xattr_entry))
/* libarchive reads 1 MB of keywords for an entry. A path, a link and the text of ACLs need the rest. */
#define KEYWORD_BYTES_MAX (512u << 10)
#define KEYWORD_BYTES     32 /* of one, without its name and value */

static bool begins(const char *name, const char *prefix) {
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_acl(const char *name) {
    return !strcmp(name, ACCESS_ACL) || !strcmp(name, DEFAULT_ACL);
}

int attributes_read(const char *path, struct archive_entry *entry) {
    static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    size_t total = 0;
    ssize_t len = listxattr(path, names, sizeof names);
    if (len < 0) return errno == ENOTSUP ? 0 : errno;
    for (const char *name = names; name < names + len; name += strlen(name) + 1) {
        if (!attribute_is_carried(name)) continue;
        ssize_t n = getxattr(path, name, value, sizeof value);
        if (n < 0 && errno == ENODATA) continue;
        if (n < 0) return errno;
        total += KEYWORD_BYTES + 3 * strlen(name) + (size_t)n;
        if (total > KEYWORD_BYTES_MAX) return E2BIG;
        archive_entry_xattr_add_entry(entry, name, value, (size_t)n);
    }
    return 0;
}

/* libarchive writes '=', '%' and all that is no plain ASCII as %XX, and does not undo that. GNU tar writes '=' and '%'
 * so too. A name that is too long stays so, and the kernel refuses it. */
static const char *name_decode(const char *name, char ret[XATTR_NAME_MAX + 2]) {
    size_t len = 0;
    for (; *name && len <= XATTR_NAME_MAX; name++) {
        bool escaped = *name == '%' && isxdigit((unsigned char)name[1]) && isxdigit((unsigned char)name[2]);
        long byte = escaped ? strtol((char[]){name[1], name[2], '\0'}, NULL, 16) : 0;
        ret[len++] = (char)(byte ? byte : *name);
        if (byte) name += 2;
    }
    ret[len] = '\0';
    return ret;
}

int attributes_give(const char *path, struct archive_entry *entry, bool privileges) {
    char name[XATTR_NAME_MAX + 2];
    const char *written;
    const void *value;
    size_t len;
    for (archive_entry_xattr_reset(entry); archive_entry_xattr_next(entry, &written, &value, &len) == 0;) {
        (void)name_decode(written, name);
        if (is_acl(name) || !attribute_is_carried(name) || (!privileges && !begins(name, "user."))) continue;
        if (setxattr(path, name, value, len, 0) != 0) return errno;
    }
    return 0;
}

/* ---- ACLs ---- */

static uint16_t tag_of(int tag) {
    return tag == ARCHIVE_ENTRY_ACL_USER_OBJ    ? ACL_USER_OBJ
           : tag == ARCHIVE_ENTRY_ACL_USER      ? ACL_USER
           : tag == ARCHIVE_ENTRY_ACL_GROUP_OBJ ? ACL_GROUP_OBJ
           : tag == ARCHIVE_ENTRY_ACL_GROUP     ? ACL_GROUP
           : tag == ARCHIVE_ENTRY_ACL_MASK      ? ACL_MASK
                                                : ACL_OTHER;
}

/* GNU tar writes names into ACLs. */
static uint32_t id_of(uint16_t tag, int id, const char *name) {
    if (tag != ACL_USER && tag != ACL_GROUP) return (uint32_t)ACL_UNDEFINED_ID;
    const struct passwd *user = id < 0 && name && tag == ACL_USER ? getpwnam(name) : NULL;
    const struct group *group = id < 0 && name && tag == ACL_GROUP ? getgrnam(name) : NULL;
    return user ? user->pw_uid : group ? group->gr_gid : (uint32_t)id;
}

static int by_tag(const void *a, const void *b) {
    const struct posix_acl_xattr_entry *x = a, *y = b;
    uint64_t left = (uint64_t)le16toh(x->e_tag) << 32 | le32toh(x->e_id);
    uint64_t right = (uint64_t)le16toh(y->e_tag) << 32 | le32toh(y->e_id);
    return (left > right) - (left < right);
}

static int text_acl_give(const char *path, struct archive_entry *entry, int type, const char *name) {
    static struct {
        struct posix_acl_xattr_header head;
        struct posix_acl_xattr_entry entries[ACL_ENTRIES];
    } acl;
    int own_type, permissions, tag, id;
    const char *who;
    size_t n = 0;
    if (archive_entry_acl_reset(entry, type) <= 0) return 0;
    while (archive_entry_acl_next(entry, type, &own_type, &permissions, &tag, &id, &who) == 0) {
        if (n == ACL_ENTRIES) return E2BIG;
        acl.entries[n++] = (struct posix_acl_xattr_entry){htole16(tag_of(tag)), htole16((uint16_t)(permissions & 7)),
                                                          htole32(id_of(tag_of(tag), id, who))};
    }
    qsort(acl.entries, n, sizeof *acl.entries, by_tag);
    acl.head.a_version = htole32(POSIX_ACL_XATTR_VERSION);
    return setxattr(path, name, &acl, sizeof acl.head + n * sizeof *acl.entries, 0) == 0 ? 0 : errno;
}

static int acl_give(const char *path, struct archive_entry *entry, int type, const char *name) {
    const char *own;
    const void *value;
    size_t len;
    for (archive_entry_xattr_reset(entry); archive_entry_xattr_next(entry, &own, &value, &len) == 0;)
        if (!strcmp(own, name)) return setxattr(path, name, value, len, 0) == 0 ? 0 : errno;
    return text_acl_give(path, entry, type, name);
}

int acls_give(const char *path, struct archive_entry *entry) {
    int sys = acl_give(path, entry, ARCHIVE_ENTRY_ACL_TYPE_ACCESS, ACCESS_ACL);
    if (sys || archive_entry_filetype(entry) != AE_IFDIR) return sys;
    return acl_give(path, entry, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, DEFAULT_ACL);
}
