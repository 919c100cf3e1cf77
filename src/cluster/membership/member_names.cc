#include "cluster/membership/member_names.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "net/cloud/url.h"

#include "base/strings.h"

namespace hansa::cluster {
namespace {

bool is_word_character(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0;
}

// The first number of an IPv4 address is not a label.
bool is_first_label(std::string_view label, std::string_view host) {
  const bool is_ip_address = host.starts_with('[') || host.find_first_not_of("0123456789.") == std::string_view::npos;
  return !label.empty() && !is_ip_address && host.substr(0, host.find('.')) == label;
}

}  // namespace

// Accepts a URL or HOST:PORT.
MemberNames::Address MemberNames::parse(std::string_view text) {
  const auto url = cloud::parse_endpoint(text, "http");
  return url ? Address{.host = url->host(), .host_port = url->address()} : Address{};
}

void MemberNames::add(std::string id, const catalog::NodeRecord& record) {
  const auto& addresses = record.addresses;
  entries_.push_back({.id = std::move(id),
                      .client = parse(addresses.client.empty() ? addresses.peer : addresses.client),
                      .peer = parse(addresses.peer),
                      .gone = record.state == catalog::NodeState::gone,
                      .drained = record.drained});
}

std::string MemberNames::name_of(const Entry& entry) const {
  if (entry.client.host.empty()) return entry.id;
  const auto is_shared = [&](const std::string Address::* part) {
    return std::ranges::any_of(entries_, [&](const Entry& other) {
      return &other != &entry && (entry.gone || !other.gone) && other.client.*part == entry.client.*part;
    });
  };
  if (!is_shared(&Address::host)) return entry.client.host;
  if (!is_shared(&Address::host_port)) return entry.client.host_port;
  return entry.client.host_port + "/" + entry.id;
}

std::string MemberNames::of(std::string_view id) const {
  const auto entry = std::ranges::find(entries_, id, &Entry::id);
  return entry == entries_.end() ? std::string(id) : name_of(*entry);
}

std::string MemberNames::in_text(std::string_view text) const {
  std::string out;
  while (!text.empty()) {
    const auto word = static_cast<std::size_t>(std::ranges::find_if_not(text, is_word_character) - text.begin());
    const std::size_t length = std::max<std::size_t>(word, 1);
    out += of(text.substr(0, length));
    text.remove_prefix(length);
  }
  return out;
}

Result<std::string> MemberNames::resolve(std::string_view text) const {
  const std::string wanted = strings::lower(text);
  // The matches in order of preference: members and drained nodes by their address, and then both by its first label.
  std::array<std::vector<const Entry*>, 4> ranks;
  for (const Entry& entry : entries_) {
    if (entry.id == text || wanted == entry.client.host_port + "/" + entry.id) return entry.id;
    if (!entry.gone && name_of(entry) == wanted) return entry.id;
    if (wanted.empty() || (entry.gone && !entry.drained)) continue;
    const auto matches = [&](const Address& one) { return wanted == one.host || wanted == one.host_port; };
    if (matches(entry.client) || matches(entry.peer)) {
      ranks[entry.gone ? 1 : 0].push_back(&entry);
    } else if (is_first_label(wanted, entry.client.host) || is_first_label(wanted, entry.peer.host)) {
      ranks[entry.gone ? 3 : 2].push_back(&entry);
    }
  }
  const auto best = std::ranges::find_if(ranks, [](const auto& rank) { return !rank.empty(); });
  if (best == ranks.end()) return std::string(text);
  const std::vector<const Entry*>& candidates = *best;
  if (candidates.size() == 1) return candidates.front()->id;
  std::string list;
  for (const Entry* entry : candidates) strings::append_item(list, ", ", name_of(*entry));
  return make_error(ErrorCode::invalid, Subject::request,
                    "\"" + std::string(text) + "\" matches several members; use one of these names: " + list);
}

}  // namespace hansa::cluster
