#include "base/error.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace hansa {

Error::Error() = default;
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

Error Error::with_cause(ErrorCause value) && {
  cause = value;
  return std::move(*this);
}

Error Error::with_details(ErrorDetail values) && {
  details = std::make_shared<const ErrorDetail>(std::move(values));
  return std::move(*this);
}

Error Error::with_context(std::string_view context) && {
  Error result = std::move(*this);
  result.message = std::string(context) + ": " + result.message;
  return result;
}

Error make_error(ErrorCode code, Subject subject, std::string message, std::source_location where) {
  Error error;
  error.code = code;
  error.subject = subject;
  error.message = std::move(message);
  error.where = where;
  return error;
}

Error make_error(ErrorCode code, std::string message, std::source_location where) {
  return make_error(code, Subject::none, std::move(message), where);
}

Error errno_error(int errno_value, std::string_view what, std::source_location where) {
  ErrorCode code = ErrorCode::io;
  switch (errno_value) {
    case ENOSPC:
    case EDQUOT: code = ErrorCode::out_of_space; break;
    case ENOENT: code = ErrorCode::not_found; break;
    case EEXIST: code = ErrorCode::exists; break;
    case ECONNRESET:
    case EPIPE: code = ErrorCode::disconnected; break;
    // The process is temporarily out of resources. The file itself is fine.
    case EMFILE:
    case ENFILE:
    case ENOMEM: code = ErrorCode::unavailable; break;
    default: break;
  }
  // generic_category().message() is thread-safe where strerror() is not.
  return make_error(code, Subject::file, std::string(what) + ": " + std::generic_category().message(errno_value),
                    where);
}

std::string_view to_string(ErrorCode code) {
  switch (code) {
    case ErrorCode::invalid: return "invalid";
    case ErrorCode::not_found: return "not_found";
    case ErrorCode::exists: return "exists";
    case ErrorCode::conflict: return "conflict";
    case ErrorCode::precondition: return "precondition";
    case ErrorCode::referenced: return "referenced";
    case ErrorCode::missing_reference: return "missing_reference";
    case ErrorCode::range: return "range";
    case ErrorCode::too_large: return "too_large";
    case ErrorCode::too_many: return "too_many";
    case ErrorCode::out_of_space: return "out_of_space";
    case ErrorCode::corrupt: return "corrupt";
    case ErrorCode::unauthenticated: return "unauthenticated";
    case ErrorCode::denied: return "denied";
    case ErrorCode::unsupported: return "unsupported";
    case ErrorCode::unavailable: return "unavailable";
    case ErrorCode::timeout: return "timeout";
    case ErrorCode::cancelled: return "cancelled";
    case ErrorCode::ambiguous: return "ambiguous";
    case ErrorCode::disconnected: return "disconnected";
    case ErrorCode::io: return "io";
    case ErrorCode::internal: return "internal";
    case ErrorCode::wrong_state: return "wrong_state";
  }
  return "unknown";
}

std::string_view to_string(ErrorCause cause) {
  switch (cause) {
    case ErrorCause::none: return "none";
    case ErrorCause::no_credentials: return "no_credentials";
    case ErrorCause::voters_unsettled: return "voters_unsettled";
    case ErrorCause::log_forked: return "log_forked";
    case ErrorCause::metadata_full: return "metadata_full";
    case ErrorCause::wrong_mode: return "wrong_mode";
    case ErrorCause::policy: return "policy";
    case ErrorCause::login_paused: return "login_paused";
  }
  return "none";
}

std::string_view to_string(Subject subject) {
  switch (subject) {
    case Subject::none: return "none";
    case Subject::repository: return "repository";
    case Subject::name: return "name";
    case Subject::manifest: return "manifest";
    case Subject::tag: return "tag";
    case Subject::blob: return "blob";
    case Subject::upload: return "upload";
    case Subject::digest: return "digest";
    case Subject::reference: return "reference";
    case Subject::media_type: return "media_type";
    case Subject::request: return "request";
    case Subject::config: return "config";
    case Subject::file: return "file";
  }
  return "unknown";
}

std::string describe(const Error& error) {
  std::string text(to_string(error.code));
  if (error.subject != Subject::none) {
    text += '(';
    text += to_string(error.subject);
    text += ')';
  }
  text += ": " + error.message;
  const std::string_view path = error.where.file_name();
  const auto slash = path.rfind('/');
  text += " [";
  text += slash == std::string_view::npos ? path : path.substr(slash + 1);
  text += fmt::format(":{}]", error.where.line());
  return text;
}

std::string without_paths(std::string_view text) {
  constexpr std::string_view openers = " \n(\"'=";
  constexpr std::string_view closers = " \n)\"',;";
  std::string out;
  for (std::size_t at = 0; at < text.size();) {
    const bool begins_word = at == 0 || openers.contains(text[at - 1]);
    std::size_t end = at;
    if (begins_word && text[at] == '/') end = std::min(text.find_first_of(closers, at), text.size());
    while (end > at && (text[end - 1] == ':' || text[end - 1] == '.')) --end;
    if (end - at > 1 && !text.substr(at).starts_with("/v2/")) {
      out += "<path>";
      at = end;
    } else {
      out += text[at++];
    }
  }
  return out;
}

}  // namespace hansa
