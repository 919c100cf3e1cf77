// The project's single error type. Operational errors are returned as values (base/result.h), and broken invariants
// abort the process (base/assert.h). Exceptions never cross a module boundary.
//
// An error has a code and a subject, so that one function in `host/api` can map any error to the code and status of the
// distribution specification. For example, (not_found, blob) is BLOB_UNKNOWN and (invalid, digest) is DIGEST_INVALID.
// Comments write such a pair as not_found(blob).
//
// The message is shown to operators and to clients. It states what is wrong, where, and what to do. It must not contain
// a secret. No caller may decide by its words: what a caller needs belongs in the code, the cause or the details.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <source_location>
#include <string>
#include <string_view>

namespace hansa {

enum class ErrorCode : std::uint8_t {
  invalid,            // The input breaks a rule. A retry with the same input fails again.
  not_found,          // The object does not exist according to the metadata. A missing file is not proof.
  exists,             // The object already exists.
  wrong_state,        // The object's state forbids the change, as for the last administrator. A retry does not help.
  conflict,           // The operation lost a race. It may succeed if it is planned again.
  precondition,       // If-Match or a similar condition failed.
  referenced,         // The object cannot be deleted because another object references it.
  missing_reference,  // The input references an object that does not exist.
  range,              // An offset or range is out of bounds.
  too_large,          // A size limit was exceeded.
  too_many,           // A count, rate or concurrency limit was exceeded. Retry later.
  out_of_space,       // The disk or the store is full.
  corrupt,            // Stored data is damaged.
  unauthenticated,    // Credentials are missing or wrong.
  denied,             // The caller is authenticated but lacks permission.
  unsupported,        // The feature is not implemented or not accepted here.
  unavailable,        // The operation is temporarily impossible. Retry later.
  timeout,            // A deadline passed.
  cancelled,          // The enclosing scope was cancelled. Callers must propagate this and not retry.
  ambiguous,          // The outcome is unknown. The operation took effect at most once.
  disconnected,       // The remote side closed or lost the connection.
  io,                 // An I/O call failed.
  internal,           // A bug in Hansa. It must be the last code.
};

// The kind of object that an error is about.
enum class Subject : std::uint8_t {
  none,
  repository,
  name,  // The text of a repository name.
  manifest,
  tag,
  blob,
  upload,
  digest,  // The text of a digest.
  reference,
  media_type,
  request,
  config,
  file,
};

// Identifies an error that a caller must tell from others with the same code and subject.
enum class ErrorCause : std::uint8_t {
  none,
  no_credentials,    // The request had no credentials, as opposed to wrong ones.
  voters_unsettled,  // etcd refuses a membership change until all members have been connected for a few seconds.
  log_forked,        // A restore needs the operator to choose a branch of the commit log.
  metadata_full,     // etcd is out of space, as opposed to a disk. The message says how to free space.
  wrong_mode,        // The role of the site or the read-only switch forbids the operation (catalog/mode.h).
  policy,            // A rule refuses the operation whatever the caller's permissions, so a login would not help.
  login_paused,      // A login was not sent, because the other registry has refused it a moment ago. It is the last.
};

// Values for programs, which the API sends as members of an error's "detail" (docs/reference/api.md).
using ErrorDetail = std::map<std::string, std::string>;

// A peer receives only the code, the subject, the cause and the message.
struct [[nodiscard]] Error {
  ErrorCode code = ErrorCode::internal;
  Subject subject = Subject::none;
  ErrorCause cause = ErrorCause::none;
  std::string message;
  std::source_location where;
  std::shared_ptr<const ErrorDetail> details = {};  // Null for most errors. A pointer keeps every Result small.

  // These are defined out of line. Every HANSA_TRY moves and destroys an error, so inline copies would be a large part
  // of the program and of its build time.
  Error();
  Error(const Error&);
  Error(Error&&) noexcept;
  Error& operator=(const Error&);
  Error& operator=(Error&&) noexcept;
  ~Error();

  Error with_cause(ErrorCause value) &&;
  Error with_details(ErrorDetail values) &&;
  // Returns this error with "context: " prepended to its message. Call it at most once per module boundary.
  Error with_context(std::string_view context) &&;
};

// Creates an error that records the caller's source location.
Error make_error(ErrorCode code, Subject subject, std::string message,
                 std::source_location where = std::source_location::current());
Error make_error(ErrorCode code, std::string message, std::source_location where = std::source_location::current());

// Converts an errno value. ENOSPC and EDQUOT map to out_of_space, ENOENT to not_found, EEXIST to exists, ECONNRESET and
// EPIPE to disconnected, EMFILE, ENFILE and ENOMEM to unavailable, and all others to io.
Error errno_error(int errno_value, std::string_view what, std::source_location where = std::source_location::current());

std::string_view to_string(ErrorCode code);
std::string_view to_string(Subject subject);
std::string_view to_string(ErrorCause cause);

// Formats an error for logs as "not_found(blob): message [file:line]".
std::string describe(const Error& error);

// Removes what a client must not learn from the text of an error.
// Returns `text` with each absolute file path replaced by "<path>". URLs and the paths of the API ("/v2/...") are kept.
std::string without_paths(std::string_view text);

}  // namespace hansa
