/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec_rules.h"

#include <string.h>

#include "base/number.h"

static bool value_read(const char *value, struct placement_rule *ret) {
    size_t len = strlen(value);
    uint64_t number = 0;
    if (!placement_rule_counts(ret)) {
        if (len == 0 || len >= sizeof ret->of.value) return false;
        memcpy(ret->of.value, value, len + 1);
        return true;
    }
    ret->number = ret->kind == RULE_UNIQUE;
    if (len == 0) return ret->kind != RULE_MAX_PER;
    if (ret->kind == RULE_UNIQUE || ret->kind == RULE_SAME || !number_parse(value, len, UINT32_MAX, &number))
        return false;
    ret->number = (uint32_t)number;
    return number > 0;
}

int placement_rule_read(const char *text, struct placement_rule *ret, struct err *err) {
    static const char *const words[] = {"like", "unlike", "unique", "max-per", "spread", "same"};
    struct placement_rule made = {0};
    char subject[sizeof made.of.key + 32] = "";
    size_t subject_len = strcspn(text, " ");
    const char *word = text + subject_len + strspn(text + subject_len, " ");
    size_t len = strcspn(word, " ");
    if (subject_len < sizeof subject) memcpy(subject, text, subject_len);
    for (made.kind = RULE_LIKE; made.kind <= RULE_SAME; made.kind++)
        if (strlen(words[made.kind]) == len && !memcmp(words[made.kind], word, len)) break;
    if (made.kind > RULE_SAME || !constraint_subject_read(subject, &made.of) ||
        !value_read(word + len + (word[len] == ' '), &made))
        return err_set(err, ERR_INVALID,
                       "'%.50s' is no rule: write node.attributes.NAME or node.hostname, then like PATTERN, unlike "
                       "PATTERN, unique, max-per N, spread [N] or same",
                       text);
    *ret = made;
    return 0;
}
