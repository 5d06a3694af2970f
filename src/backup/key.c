/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/key.h"

#include <ctype.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>

#include "backup/digest.h"
#include "backup/target.h"
#include "base/check.h"

#define ALPHABET      "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
#define SYMBOLS       32
#define GROUP_SYMBOLS 4
#define SYMBOLS_MAX   (SYMBOLS + GROUP_SYMBOLS)                        /* with a generation */
#define PLAIN_LEN     (BACKUP_KEY_BYTES - BACKUP_GENERATION_BYTES - 1) /* of a key without one */

static void key_format(const uint8_t symbols[SYMBOLS_MAX], size_t count, char ret[BACKUP_KEY_BYTES]) {
    size_t len = 0;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && i % GROUP_SYMBOLS == 0) ret[len++] = '-';
        ret[len++] = ALPHABET[symbols[i] % strlen(ALPHABET)];
    }
    ret[len] = '\0';
}

static int key_generate(size_t count, char ret[BACKUP_KEY_BYTES], struct err *err) {
    uint8_t symbols[SYMBOLS_MAX];
    if (RAND_priv_bytes(symbols, sizeof symbols) != 1)
        return err_set(err, ERR_IO, "cannot generate a recovery key: the random number generator failed");
    key_format(symbols, count, ret);
    explicit_bzero(symbols, sizeof symbols);
    return 0;
}

int backup_key_generate(char ret[BACKUP_KEY_BYTES], struct err *err) {
    return key_generate(SYMBOLS, ret, err);
}

int backup_key_generate_next(const char *previous, char ret[BACKUP_KEY_BYTES], struct err *err) {
    int rc = key_generate(SYMBOLS_MAX, ret, err);
    while (rc == 0 && !strcmp(backup_key_generation(ret), previous))
        rc = key_generate(SYMBOLS_MAX, ret, err);
    return rc;
}

char *backup_key_generation(const char *key) {
    return strlen(key) > PLAIN_LEN ? (char *)key + PLAIN_LEN + 1 : NULL;
}

/* The alphabet omits the letters that look like digits, so a key copied from paper may have them instead. */
static int symbol_value(char typed) {
    static const char alphabet[] = ALPHABET;
    int upper = toupper((unsigned char)typed);
    if (upper == 'O') return 0;
    if (upper == 'I' || upper == 'L') return 1;
    const char *found = strchr(alphabet, upper);
    return found ? (int)(found - alphabet) : -1;
}

int backup_key_parse(const char *text, char ret[BACKUP_KEY_BYTES], struct err *err) {
    uint8_t symbols[SYMBOLS_MAX];
    size_t count = 0;
    for (; *text; text++) {
        if (strchr("- \t\r\n", *text)) continue;
        int value = symbol_value(*text);
        if (value < 0 || count == SYMBOLS_MAX) break;
        symbols[count++] = (uint8_t)value;
    }
    if (*text || (count != SYMBOLS && count != SYMBOLS_MAX))
        return err_set(err, ERR_INVALID,
                       "invalid recovery key: expected the 8 groups of 4 characters that conclave backup setup "
                       "printed, or the 9 groups that conclave key rotate printed");
    key_format(symbols, count, ret);
    explicit_bzero(symbols, sizeof symbols);
    return 0;
}

void backup_password(const char *key, const char *role, char ret[BACKUP_PASSWORD_BYTES]) {
    char name[BACKUP_REPOSITORY_NAME_BYTES], text[BACKUP_REPOSITORY_NAME_BYTES + BACKUP_KEY_BYTES];
    CHECK(strlen(key) == PLAIN_LEN || strlen(key) == BACKUP_KEY_BYTES - 1);
    (void)snprintf(text, sizeof text, "%s %s", backup_generation_name(backup_key_generation(key), role, name), key);
    backup_digest(text, ret);
    explicit_bzero(text, sizeof text);
}
