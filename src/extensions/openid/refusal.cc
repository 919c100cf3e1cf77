#include "extensions/openid/refusal.h"

namespace hansa::openid {

std::string_view to_string(Failure failure) {
  switch (failure) {
    case Failure::unknown_provider: return "unknown_provider";
    case Failure::expired: return "expired";
    case Failure::denied: return "denied";
    case Failure::rejected: return "rejected";
    case Failure::unverified_email: return "unverified_email";
    case Failure::no_username: return "no_username";
    case Failure::name_taken: return "name_taken";
    case Failure::provider_unavailable: return "provider_unavailable";
    case Failure::unavailable: break;
  }
  return "unavailable";
}

std::string_view explain(Failure failure) {
  switch (failure) {
    case Failure::unknown_provider: return "this registry has no such identity provider";
    case Failure::expired: return "the login has expired or was started in another browser; start it again";
    case Failure::denied: return "the login was cancelled, or the identity provider did not permit it";
    case Failure::rejected:
      return "the identity provider's response was not accepted; try again, or contact the registry's administrator";
    case Failure::unverified_email: return "the identity provider has not verified your email address; verify it there";
    case Failure::no_username:
      return "the identity provider sent no usable user name; contact the registry's administrator";
    case Failure::name_taken: return "your user name belongs to another account; contact the registry's administrator";
    case Failure::provider_unavailable: return "the identity provider does not respond; try again later";
    case Failure::unavailable: break;
  }
  return "the registry cannot start a session now; try again later";
}

}  // namespace hansa::openid
