// Encodes and verifies the HTTP messages between cluster members. Only the helpers for bodies wait for I/O.
//
//   POST /v2/_hansa/peer/<verb>          Hansa-From, -To, -Boot, -Nonce, -Arguments, -Mac, and a body.
//   200 Hansa-Result, Hansa-Mac, body    The handler's result.
//   422 Hansa-Error                      The handler's error as {code, subject, message}.
//   401 Hansa-Error                      The request is not signed with the cluster secret.
//   409 Hansa-Boot                       The boot nonce is outdated. Retry with this one.
//   425 Hansa-Error                      The request is a duplicate.
//
// A call for the request of a client also has X-Request-Id, which only reaches the log and has no MAC.
//
// Field values are percent-encoded to printable ASCII. Requests and replies carry an HMAC-SHA256 of their
// length-prefixed fields, keyed with the cluster secret. The MAC does not cover bodies. They are protected by TLS, or
// without TLS only by the checks of the verb itself, such as digests.
#pragma once

#include <string>
#include <string_view>
#include <unordered_set>

#include "base/io/byte_source.h"
#include "base/io/random.h"
#include "base/mutex.h"
#include "base/result.h"
#include "net/http/protocol/message.h"

namespace hansa::peer {

inline constexpr std::size_t max_field_bytes = 32 * 1024;   // Maximum encoded size of arguments, a result or an error.
inline constexpr std::size_t max_message_bytes = 4 * 1024;  // Maximum size of an error message.
inline constexpr std::size_t nonce_bytes = 16;
// The verb of heartbeats. A caller sends it from its control loop, whose connections carry nothing else.
inline constexpr std::string_view control_verb = "ping";
inline constexpr std::string_view join_path = "/v2/_hansa/join";
inline constexpr std::string_view peer_path = "/v2/_hansa/peer/";

enum Status : int { succeeded = 200, unauthorized = 401, challenge = 409, failed = 422, repeated = 425 };

struct Call {
  std::string verb;
  std::string arguments;
  std::string from;
  std::string to;
  std::string boot;   // The target's boot nonce, if known. See ReplayGuard.
  std::string nonce;  // Random and unique per call.
  bool body = false;
};

// Returns true if `verb` consists of lower-case letters, digits, '.', '-' and '_'.
bool is_verb(std::string_view verb);

// Returns the signed headers of a call. Fails with invalid for a bad verb, or too_large for oversized arguments.
Result<http::Headers> call_headers(const Call& call, std::string_view secret);
// Parses a call without verifying its MAC. Fails with invalid if a field is missing or malformed.
Result<Call> read_call(const http::Request& request);
bool has_valid_mac(const Call& call, const http::Headers& headers, std::string_view secret);

struct Reply {
  int status = succeeded;
  std::string text;  // The result, the error as JSON, or the boot nonce, depending on `status`.
  bool body = false;
};
// Returns the signed headers of the reply to the call with `nonce`.
http::Headers reply_headers(const Reply& reply, std::string_view nonce, std::string_view secret);
Result<Reply> read_reply(int status, const http::Headers& headers);
bool has_valid_mac(const Reply& reply, const http::Headers& headers, std::string_view nonce, std::string_view secret);

// Encodes a handler's error. `cancelled` becomes `ambiguous`, because the caller itself was not cancelled.
std::string error_text(const Error& error);
Error read_error(std::string_view text);

// ReplayGuard admits each peer call at most once. A call must carry this node's boot nonce, a random value that changes
// on every start. The guard stores the nonces of admitted calls. When that set is full, it starts a new epoch by
// clearing the set and changing the boot nonce. This bounds memory and still rejects all old calls. Thread-safe.
class ReplayGuard {
 public:
  ReplayGuard(io::Random& random, std::size_t capacity);
  enum class Verdict : std::uint8_t { fresh, repeated, other_boot };
  // Checks and records a call. REQUIRES: its MAC has been verified.
  Verdict admit(const std::string& boot, const std::string& nonce);
  std::string boot();

 private:
  io::Random& random_;
  const std::size_t capacity_;
  Mutex lock_;
  std::string boot_ HANSA_GUARDED_BY(lock_);
  std::unordered_set<std::string> seen_ HANSA_GUARDED_BY(lock_);  // Never iterated.
};

// Helpers for small message bodies that are held in a string.

class TextSource final : public io::ByteSource {
 public:
  explicit TextSource(std::string text) : text_(std::move(text)), source_(as_bytes(text_)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override { return source_.read(out); }

 private:
  const std::string text_;
  io::MemorySource source_;
};

// Reads `source` to its end. Fails with too_large above `limit` bytes. `source` must outlive the task.
io::Task<Result<std::string>> read_text(io::ByteSource& source, std::size_t limit);

}  // namespace hansa::peer
