#include "app/mirrors.h"

#include <algorithm>
#include <tuple>

#include "base/oci/digest.h"

namespace hansa::cli {
namespace {

constexpr std::size_t max_name = 255;  // Characters.

std::string host_of(const std::string& address) {
  const auto scheme = address.find("://");
  return scheme == std::string::npos ? address : address.substr(scheme + 3);
}

bool is_plain(const std::string& address) {
  return !address.starts_with("https://");
}

// Returns whether `name` has only characters of host[:port][/path], which need no escaping in TOML.
bool is_name(std::string_view name) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || std::string_view("-._:/[]").contains(c);
  };
  return !name.empty() && name.size() <= max_name && std::ranges::all_of(name, fits) && !name.contains("//");
}

std::string containerd_file(const std::vector<std::string>& addresses, const std::string& name,
                            const std::string& cache_node) {
  std::string out = "# /etc/containerd/certs.d/" + name +
                    "/hosts.toml; containerd's registry.config_path must be /etc/containerd/certs.d\n"
                    "server = \"" +
                    addresses.front() + "\"\n";
  if (!cache_node.empty()) {
    out += "\n[host.\"" + cache_node + "\"]\n  capabilities = [\"pull\"]\n";
    if (!is_plain(cache_node)) out += "  ca = \"cache-node-ca.pem\"\n";
  }
  for (const auto& address : addresses) {
    out += "\n[host.\"" + address + "\"]\n  capabilities = [\"pull\", \"resolve\", \"push\"]\n";
  }
  return out;
}

std::string podman_entry(const std::string& address) {
  return "location = \"" + host_of(address) + "\"\n" + (is_plain(address) ? "insecure = true\n" : "");
}

// Clients try the mirrors in order and then the location. Using the last address as the location lists each member
// once.
std::string podman_file(const std::vector<std::string>& addresses, const std::string& name) {
  std::string out = "# /etc/containers/registries.conf.d/" + name.substr(0, name.find_first_of("/:")) +
                    ".conf\n[[registry]]\nprefix = \"" + name + "\"\n" + podman_entry(addresses.back());
  for (std::size_t i = 0; i + 1 < addresses.size(); ++i) out += "\n[[registry.mirror]]\n" + podman_entry(addresses[i]);
  return out;
}

}  // namespace

Result<MirrorFormat> parse_mirror_format(std::string_view text) {
  if (text == "containerd") return MirrorFormat::containerd;
  if (text == "podman") return MirrorFormat::podman;
  return make_error(ErrorCode::invalid,
                    "\"" + std::string(text) + "\" is not a known format; use containerd or podman");
}

Result<std::vector<std::string>> mirror_addresses(const answers::ClusterStatus& status, const std::string& client) {
  std::vector<std::tuple<bool, std::string, std::string>> ranked;  // (dead, sort key, URL)
  for (const auto& member : status.members) {
    if (member.state != "active") continue;
    const std::string& url = member.url;
    if (url.empty()) continue;
    const std::string& id = member.id;
    const std::string sort_key =
        client.empty() ? id : oci::Digest::compute(oci::Algorithm::sha256, as_bytes(client + "\n" + id)).hex();
    ranked.emplace_back(!member.alive, sort_key, url);
  }
  std::ranges::sort(ranked);
  if (ranked.empty()) {
    return make_error(ErrorCode::unavailable,
                      "no active member has an address for clients; set cluster.node.url (a single node needs no "
                      "mirrors), or name the registry with --server");
  }
  std::vector<std::string> out;
  for (auto& [dead, sort_key, url] : ranked) out.push_back(std::move(url));
  return out;
}

Result<std::string> parse_mirror_url(std::string_view option, std::string text) {
  if (text.ends_with('/')) text.pop_back();
  const std::string host = host_of(text);
  if ((text.starts_with("http://") || text.starts_with("https://")) && is_name(host) && !host.contains('/'))
    return text;
  return make_error(ErrorCode::invalid,
                    std::string(option) + " must be http(s)://host[:port] in lower case, not \"" + text + "\"");
}

Result<std::string> mirror_file(MirrorFormat format, const std::vector<std::string>& addresses, std::string name,
                                const std::string& cache_node) {
  if (format != MirrorFormat::containerd && !cache_node.empty()) {
    return make_error(ErrorCode::invalid, "--cache-node applies only to the format containerd; remove it");
  }
  if (addresses.empty()) return make_error(ErrorCode::unavailable, "the cluster has no members");
  if (name.empty()) name = host_of(addresses.front());
  for (const auto& text : {name, host_of(addresses.front())}) {
    if (!is_name(text)) {
      return make_error(ErrorCode::invalid,
                        "\"" + text + "\" is not a valid registry name; it must be host[:port][/path]");
    }
  }
  return format == MirrorFormat::containerd ? containerd_file(addresses, name, cache_node)
                                            : podman_file(addresses, name);
}

}  // namespace hansa::cli
