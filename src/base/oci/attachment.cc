#include "base/oci/attachment.h"

#include <algorithm>
#include <string>

namespace hansa::oci {

bool is_signature_type(std::string_view artifact_type) {
  return std::ranges::count(signature_types, artifact_type) > 0 ||
         artifact_type.starts_with("application/vnd.dev.sigstore.bundle");
}

std::optional<Tag> attachment_tag(const Digest& subject, std::string_view suffix) {
  auto tag = Tag::parse(std::string(to_string(subject.algorithm())) + "-" + subject.hex() + std::string(suffix));
  return tag ? std::optional(*std::move(tag)) : std::nullopt;
}

std::vector<Tag> attachment_tags(const Digest& subject) {
  std::vector<Tag> tags;
  for (const std::string_view suffix :
       {std::string_view(), cosign_suffixes[0], cosign_suffixes[1], cosign_suffixes[2]}) {
    if (auto tag = attachment_tag(subject, suffix)) tags.push_back(*std::move(tag));
  }
  return tags;
}

std::optional<Digest> subject_in_tag(std::string_view tag) {
  const std::string_view stem = tag.substr(0, tag.find('.'));
  const std::size_t dash = stem.find('-');
  if (!stem.starts_with("sha") || dash == std::string_view::npos) return std::nullopt;
  const auto digest = Digest::parse(std::string(stem).replace(dash, 1, ":"));
  return digest ? std::optional(*digest) : std::nullopt;
}

bool has_cosign_suffix(std::string_view tag) {
  return tag.contains('.') && std::ranges::count(cosign_suffixes, tag.substr(tag.find('.'))) > 0 && subject_in_tag(tag);
}

std::optional<Digest> subject_of(std::string_view tag, const Digest& target) {
  const std::optional<Digest> named = subject_in_tag(tag);
  return named == target ? std::nullopt : named;
}

bool is_standard_attachment(const Tag& tag, const Digest& target) {
  return subject_of(tag.text(), target) && (!tag.text().contains('.') || has_cosign_suffix(tag.text()));
}

}  // namespace hansa::oci
