// SPDX-License-Identifier: Apache-2.0
package conclave.client;

import java.io.IOException;

/** A master has rejected a request, which had no effect. After any other IOException, the outcome is unknown. */
public final class RejectedException extends IOException {
  private static final long serialVersionUID = 1;

  private final int status;
  private final String code;

  public RejectedException(int status, String code, String message) {
    super(message + " (HTTP " + status + ")");
    this.status = status;
    this.code = code;
  }

  public int status() {
    return status;
  }

  /** The stable error code from docs/reference/ERROR-CODES.md, or an empty string. */
  public String code() {
    return code;
  }
}
