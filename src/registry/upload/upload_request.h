// A request for an existing upload session, in the form in which nodes forward it to each other.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "registry/registry.h"

namespace hansa::registry {

enum class UploadVerb { status, append, finish, cancel };

inline constexpr std::array all_upload_verbs{UploadVerb::status, UploadVerb::append, UploadVerb::finish,
                                             UploadVerb::cancel};

// Returns the name of the verb in the peer protocol.
constexpr std::string_view wire_name(UploadVerb verb) {
  switch (verb) {
    case UploadVerb::status: return "upload.status";
    case UploadVerb::append: return "upload.append";
    case UploadVerb::finish: return "upload.finish";
    case UploadVerb::cancel: return "upload.cancel";
  }
  std::unreachable();
}

// The node that received the request from the client has already checked the user's permissions.
struct UploadRequest {
  UploadVerb verb;
  oci::RepositoryName repository;
  std::string user;
  std::string session;
  std::optional<ChunkRange> range = std::nullopt;
  std::optional<oci::Digest> digest = std::nullopt;  // Set if and only if the verb is `finish`.
};

}  // namespace hansa::registry
