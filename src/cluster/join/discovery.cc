#include "cluster/join/discovery.h"

#include <algorithm>
#include <array>
#include <optional>
#include <sstream>

#include "base/crypto/mac.h"

#include "base/strings.h"

// A message is one line of words. The last word is the MAC of those before it.
//
//   discover NONCE MAC
//   discovered NONCE STATE ADDRESS FIRST [FINGERPRINT] MAC
//   members NONCE MAC
//   listed NONCE LINES MAC   where each line is "ADDRESS REASON" and ends with a line break
namespace hansa::cluster {
namespace {

using NodeState = DiscoveryReply::State;

constexpr std::string_view query_opening = "discover ";
constexpr std::string_view members_opening = "members ";
constexpr std::array<std::string_view, 3> state_names{"fresh", "former-member", "member"};

std::string discovery_mac(std::string_view secret, std::string_view words) {
  return crypto::hmac_sha256_hex(secret, "hansa discovery\n" + std::string(words));
}

std::string with_mac(std::string_view secret, const std::string& words) {
  return words + " " + discovery_mac(secret, words);
}

std::optional<std::string> without_mac(std::string_view secret, std::string_view message) {
  const std::size_t space = message.rfind(' ');
  if (space == std::string_view::npos) return std::nullopt;
  const std::string_view words = message.substr(0, space);
  if (!crypto::equal_in_constant_time(discovery_mac(secret, words), message.substr(space + 1))) return std::nullopt;
  return std::string(words);
}

std::string reply_opening(std::string_view nonce) {
  return "discovered " + std::string(nonce) + " ";
}

std::string list_opening(std::string_view nonce) {
  return "listed " + std::string(nonce) + " ";
}

Error different_secret() {
  return make_error(ErrorCode::denied, "cluster.discovery.secret differs between the nodes; give all the same one");
}

// Returns why the node is not known to be fresh and to agree on the first node, or empty text.
std::string obstacle_of(const DiscoveredNode& node, const std::string& first) {
  if (!node.reply) return node.reply.error().message;
  // An outdated DNS record can lead to another node of the list.
  if (node.reply->address != node.address) {
    return "the node there has the cluster.node.peer " + node.reply->address + "; list it by that address";
  }
  if (node.reply->state != NodeState::fresh) {
    return "its data directory is from an earlier cluster; restore that cluster, or empty the directory";
  }
  if (node.reply->first != first) {
    return "its cluster.discovery.nodes begins with " + node.reply->first + "; give all nodes the same list";
  }
  return {};
}

}  // namespace

std::string make_discovery_query(std::string_view secret, std::string_view nonce) {
  return with_mac(secret, std::string(query_opening) + std::string(nonce));
}

bool is_discovery_query(std::string_view message) {
  return message.starts_with(query_opening);
}

Result<std::string> reply_to_discovery(std::string_view secret, std::string_view query, const DiscoveryReply& reply) {
  const auto words = without_mac(secret, query);
  if (!words || !is_discovery_query(*words)) return different_secret();
  const std::string state(state_names.at(static_cast<std::size_t>(reply.state)));
  return with_mac(secret, reply_opening(words->substr(query_opening.size())) + state + " " + reply.address + " " +
                              reply.first + (reply.fingerprint.empty() ? "" : " " + reply.fingerprint));
}

Result<DiscoveryReply> read_discovery_reply(std::string_view secret, std::string_view nonce, std::string_view message) {
  const auto words = without_mac(secret, message);
  const std::string opening = reply_opening(nonce);
  if (!words || !words->starts_with(opening)) return different_secret();
  std::istringstream fields(words->substr(opening.size()));
  DiscoveryReply out;
  std::string state;
  fields >> state >> out.address >> out.first >> out.fingerprint;
  const auto known = std::ranges::find(state_names, state);
  if (known == state_names.end()) {
    return make_error(ErrorCode::unsupported, "the node has an unknown state; run the same version on all nodes");
  }
  out.state = static_cast<NodeState>(known - state_names.begin());
  return out;
}

DiscoveryStep plan_discovery(const DiscoveryReply& own, const std::vector<DiscoveredNode>& others) {
  DiscoveryStep step;
  const auto wait_for = [&step](const std::string& address, const std::string& obstacle) {
    if (!obstacle.empty()) strings::append_item(step.reason, "; ", address + ": " + obstacle);
  };
  wait_for(own.address, obstacle_of({.address = own.address, .reply = own}, own.first));
  for (const DiscoveredNode& node : others) {
    if (node.reply && node.reply->address == node.address && node.reply->state == NodeState::member) {
      step.members.push_back(*node.reply);
    } else {
      wait_for(node.address, obstacle_of(node, own.first));
    }
  }
  if (!step.members.empty()) return {.kind = DiscoveryStep::Kind::join, .members = std::move(step.members)};
  if (!step.reason.empty()) return step;
  if (own.address == own.first) return {.kind = DiscoveryStep::Kind::create};
  wait_for(own.first, "it has not created the cluster yet");
  return step;
}

std::string make_members_query(std::string_view secret, std::string_view nonce) {
  return with_mac(secret, std::string(members_opening) + std::string(nonce));
}

bool is_members_query(std::string_view message) {
  return message.starts_with(members_opening);
}

Result<std::string> reply_with_members(std::string_view secret, std::string_view query,
                                       const std::vector<ListedMember>& members) {
  const auto words = without_mac(secret, query);
  if (!words || !is_members_query(*words)) return different_secret();
  std::string text = list_opening(words->substr(members_opening.size()));
  for (const ListedMember& member : members) text += member.address + " " + member.needed_for + "\n";
  return with_mac(secret, text);
}

Result<std::vector<ListedMember>> read_members_reply(std::string_view secret, std::string_view nonce,
                                                     std::string_view message) {
  const auto words = without_mac(secret, message);
  const std::string opening = list_opening(nonce);
  if (!words || !words->starts_with(opening)) return different_secret();
  std::istringstream lines(words->substr(opening.size()));
  std::vector<ListedMember> members;
  for (ListedMember one; std::getline(lines, one.address, ' ') && std::getline(lines, one.needed_for);) {
    members.push_back(one);
  }
  return members;
}

Result<void> check_update(const std::vector<std::string>& nodes, const std::vector<ListedMember>& members) {
  std::string unlisted;
  for (const ListedMember& member : members) {
    if (std::ranges::count(nodes, member.address) > 0) continue;
    strings::append_item(unlisted, ", ", member.address);
  }
  if (!unlisted.empty()) {
    return make_error(ErrorCode::conflict,
                      "the cluster has members that cluster.discovery.nodes lacks, and stopping them can lose blobs "
                      "and the quorum: " +
                          unlisted + ". Run `hansa cluster drain` for each live one, or `forget` for a lost one");
  }
  // A StatefulSet replaces its last pod first, even while an earlier one is down.
  const auto last = std::ranges::find_first_of(nodes.rbegin(), nodes.rend(), members.begin(), members.end(), {}, {},
                                               &ListedMember::address);
  for (const ListedMember& member : members) {
    if (member.address != *last || member.needed_for.empty()) continue;
    return make_error(ErrorCode::conflict, "an update would restart " + member.address + " first, but " +
                                               member.needed_for + ". Repair what `hansa cluster status` reports");
  }
  return {};
}

}  // namespace hansa::cluster
