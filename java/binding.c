/* SPDX-License-Identifier: Apache-2.0 */
#include "binding.h"

#include <stdlib.h>

#include "messages.h"

static int session_from_fields(struct binding *b, jobject self, const struct binding_class *of,
                               enum session_style style, struct err *err) {
    JNIEnv *env = b->callbacks.env;
    struct buf master = message_new(), credential = message_new(), subscribe = message_new();
    jvm_encode_string(env, &master, jvm_field(env, self, "master", "Ljava/lang/String;"));
    (void)buf_append_byte(&master, 0);
    jobject value = jvm_field(env, self, "credential", of->credential_signature);
    if (value) jvm_encode_message(env, &credential, value);
    value = jvm_field(env, self, "framework", of->framework_signature);
    if (value) jvm_put(env, &subscribe, SUBSCRIBE_INFO, jvm_encode_message, value);
    value = jvm_field(env, self, "suppressedRoles", "Ljava/util/Collection;");
    if (value) jvm_put_all(env, &subscribe, SUBSCRIBE_SUPPRESSED, jvm_encode_string, value);
    struct session_config config = {.style = style,
                                    .acknowledges = jvm_flag(env, self, "implicitAcknowledgements"),
                                    .master = (const char *)master.data,
                                    .credential = span_of_buf(&credential),
                                    .subscribe = span_of_buf(&subscribe),
                                    .listener = of->listener};
    config.listener.ctx = b;
    int rc = jvm_failed(env) || master.failed || credential.failed || subscribe.failed
                 ? err_set(err, ERR_LIMIT, "The arguments of the driver cannot be read, or have more than 64 MiB")
                 : session_new(b->driver, &config, &b->session, err);
    buf_done(&master);
    buf_done(&credential);
    buf_done(&subscribe);
    return rc;
}

static void binding_free(struct binding *b) {
    if (b->session) session_free(b->session);
    free(b);
}

static void run_session(void *ctx) {
    session_run(ctx);
}

static void run_thread(void *ctx) {
    struct binding *b = ctx;
    callbacks_run_attached(&b->callbacks, run_session, b->session);
    binding_free(b);
}

int binding_start(JNIEnv *env, jobject self, struct driver *driver, const struct binding_class *of,
                  enum session_style style, struct err *err) {
    if (!driver_start(driver)) return 0;
    struct binding *b = calloc(1, sizeof *b);
    if (!b) {
        driver_cancel(driver);
        return err_set(err, ERR_NOMEM, "There is no memory for the driver");
    }
    b->driver = driver;
    callbacks_init(&b->callbacks, &of->callbacks, env, self);
    int rc = session_from_fields(b, self, of, style, err);
    if (rc == 0) rc = driver_spawn(driver, run_thread, b, err);
    if (rc == 0) return 0;
    callbacks_done(&b->callbacks);
    binding_free(b);
    driver_cancel(driver);
    return rc;
}
