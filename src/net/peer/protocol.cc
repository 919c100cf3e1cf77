#include "net/peer/protocol.h"

#include <algorithm>

#include "base/crypto/mac.h"
#include "base/json.h"
#include "net/http/protocol/text.h"

namespace hansa::peer {
namespace {

constexpr const char* from_field = "Hansa-From";
constexpr const char* to_field = "Hansa-To";
constexpr const char* boot_field = "Hansa-Boot";
constexpr const char* nonce_field = "Hansa-Nonce";
constexpr const char* arguments_field = "Hansa-Arguments";
constexpr const char* result_field = "Hansa-Result";
constexpr const char* error_field = "Hansa-Error";
constexpr const char* body_field = "Hansa-Body";
constexpr const char* mac_field = "Hansa-Mac";

std::string encode(std::string_view text) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > 0x20 && byte < 0x7f && c != '%') {
      out += c;
    } else {
      out += '%';
      out += digits[byte >> 4U];
      out += digits[byte & 0xfU];
    }
  }
  return out;
}

Result<std::string> decode(const http::Headers& headers, const char* name) {
  const auto values = headers.all(name);
  if (values.size() > 1) return make_error(ErrorCode::invalid, Subject::request, std::string(name) + " is repeated");
  if (values.empty()) return std::string();
  if (values.front().size() > max_field_bytes) {
    return make_error(ErrorCode::too_large, Subject::request, std::string(name) + " is too large");
  }
  return http::percent_decode(values.front());
}

void append(std::string& out, std::string_view part) {
  out += std::to_string(part.size());
  out += ':';
  out += part;
}

std::string call_mac(const Call& call, std::string_view secret) {
  std::string text;
  for (const std::string_view part :
       {std::string_view("hansa peer call"), std::string_view("POST"), std::string_view(call.verb),
        std::string_view(call.arguments), std::string_view(call.from), std::string_view(call.to),
        std::string_view(call.boot), std::string_view(call.nonce)}) {
    append(text, part);
  }
  append(text, call.body ? "chunked" : "0");
  return crypto::hmac_sha256_hex(secret, text);
}

std::string reply_mac(const Reply& reply, std::string_view nonce, std::string_view secret) {
  std::string text;
  append(text, "hansa peer answer");
  append(text, nonce);
  append(text, std::to_string(reply.status));
  append(text, reply.text);
  append(text, reply.body ? "body" : "none");
  return crypto::hmac_sha256_hex(secret, text);
}

bool has_mac(const http::Headers& headers, const std::string& mac) {
  const auto sent = headers.all(mac_field);
  return sent.size() == 1 && crypto::equal_in_constant_time(sent.front(), mac);
}

const char* field_of(int status) {
  if (status == succeeded) return result_field;
  return status == challenge ? boot_field : error_field;
}

template <class Enum>
Enum parse_enum(std::string_view name, Enum last, Enum fallback) {
  for (int i = 0; i <= static_cast<int>(last); ++i) {
    if (to_string(static_cast<Enum>(i)) == name) return static_cast<Enum>(i);
  }
  return fallback;
}

}  // namespace

bool is_verb(std::string_view verb) {
  return !verb.empty() && std::ranges::all_of(verb, [](char c) {
    return (c >= 'a' && c <= 'z') || http::is_digit(c) || c == '.' || c == '-' || c == '_';
  });
}

Result<http::Headers> call_headers(const Call& call, std::string_view secret) {
  if (!is_verb(call.verb)) return make_error(ErrorCode::invalid, "\"" + call.verb + "\" is not a valid peer verb");
  std::string arguments = encode(call.arguments);
  if (arguments.size() > max_field_bytes) {
    return make_error(ErrorCode::too_large,
                      "the arguments of " + call.verb + " exceed the size limit of a peer request");
  }
  http::Headers headers;
  headers.add(from_field, encode(call.from));
  headers.add(to_field, encode(call.to));
  if (!call.boot.empty()) headers.add(boot_field, encode(call.boot));
  headers.add(nonce_field, call.nonce);
  headers.add(arguments_field, std::move(arguments));
  headers.add(mac_field, call_mac(call, secret));
  return headers;
}

Result<Call> read_call(const http::Request& request) {
  Call call;
  call.verb = request.path().substr(peer_path.size());
  if (!is_verb(call.verb))
    return make_error(ErrorCode::invalid, Subject::request, "the path does not contain a valid peer verb");
  HANSA_TRY(call.arguments, decode(request.headers, arguments_field));
  HANSA_TRY(call.from, decode(request.headers, from_field));
  HANSA_TRY(call.to, decode(request.headers, to_field));
  HANSA_TRY(call.boot, decode(request.headers, boot_field));
  HANSA_TRY(call.nonce, decode(request.headers, nonce_field));
  call.body = request.chunked;
  if (call.nonce.size() != 2 * nonce_bytes) {
    return make_error(ErrorCode::invalid, Subject::request, "the nonce of a call must have 32 digits");
  }
  return call;
}

bool has_valid_mac(const Call& call, const http::Headers& headers, std::string_view secret) {
  return has_mac(headers, call_mac(call, secret));
}

http::Headers reply_headers(const Reply& reply, std::string_view nonce, std::string_view secret) {
  http::Headers headers;
  headers.add(field_of(reply.status), encode(reply.text));
  if (reply.body) headers.add(body_field, "1");
  headers.add(mac_field, reply_mac(reply, nonce, secret));
  return headers;
}

Result<Reply> read_reply(int status, const http::Headers& headers) {
  Reply reply{.status = status, .text = {}, .body = headers.get(body_field) == "1"};
  HANSA_TRY(reply.text, decode(headers, field_of(status)));
  return reply;
}

bool has_valid_mac(const Reply& reply, const http::Headers& headers, std::string_view nonce, std::string_view secret) {
  return has_mac(headers, reply_mac(reply, nonce, secret));
}

std::string error_text(const Error& error) {
  const ErrorCode code = error.code == ErrorCode::cancelled ? ErrorCode::ambiguous : error.code;
  Json json{{"code", to_string(code)},
            {"subject", to_string(error.subject)},
            {"message", error.message.substr(0, max_message_bytes)}};
  if (error.cause != ErrorCause::none) json["cause"] = to_string(error.cause);
  return format_json(json);
}

Error read_error(std::string_view text) {
  const auto json = parse_json(text);
  const std::string message = json_string(json, "message");
  return make_error(parse_enum(json_string(json, "code"), ErrorCode::internal, ErrorCode::internal),
                    parse_enum(json_string(json, "subject"), Subject::file, Subject::none),
                    message.empty() ? "a peer sent a malformed error" : message)
      .with_cause(parse_enum(json_string(json, "cause"), ErrorCause::login_paused, ErrorCause::none));
}

namespace {
constexpr std::size_t boot_bytes = 16;
}

ReplayGuard::ReplayGuard(io::Random& random, std::size_t capacity)
    : random_(random), capacity_(capacity), boot_(random.hex(boot_bytes)) {}

ReplayGuard::Verdict ReplayGuard::admit(const std::string& boot, const std::string& nonce) {
  const MutexLock lock(lock_);
  if (boot != boot_) return Verdict::other_boot;
  if (seen_.contains(nonce)) return Verdict::repeated;
  if (seen_.size() >= capacity_) {
    boot_ = random_.hex(boot_bytes);
    seen_.clear();
    return Verdict::other_boot;
  }
  seen_.insert(nonce);
  return Verdict::fresh;
}

std::string ReplayGuard::boot() {
  const MutexLock lock(lock_);
  return boot_;
}

}  // namespace hansa::peer
