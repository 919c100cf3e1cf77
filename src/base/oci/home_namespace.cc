#include "base/oci/home_namespace.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/strings.h"

namespace hansa::oci {
namespace {

constexpr const char* home_name_key = "dev.hansa.namespace";
constexpr const char* home_visibility_key = "dev.hansa.namespace.visibility";
constexpr const char* home_id_key = "dev.hansa.namespace.id";
constexpr const char* home_readers_key = "dev.hansa.namespace.readers";  // One on each line.
constexpr std::string_view robot_reader_prefix = "robot ";

// Returns a number that grows with the users who can read a namespace.
int audience_of(std::string_view visibility) {
  return visibility == "public" ? 2 : visibility == "internal" ? 1 : 0;
}

// Returns a reader of `here` that `home` lacks, or empty text. Two namespaces never share a robot, whatever its name.
std::string first_other_reader(const NamespaceAccess& home, const NamespaceAccess& here) {
  if (!here.readers) return "readers that are hidden from you";
  for (const std::string& reader : *here.readers) {
    if (reader.starts_with(robot_reader_prefix) || !home.readers || std::ranges::count(*home.readers, reader) == 0)
      return "the " + reader;
  }
  return {};
}

}  // namespace

std::string member_reader(bool is_group, const std::string& name, const std::string& source) {
  return fmt::format("{} {} ({})", is_group ? "group" : "user", name, source);
}

std::string robot_reader(const std::string& name) {
  return std::string(robot_reader_prefix) + name;
}

Annotations home_annotations(const NamespaceAccess& home) {
  if (!home.exists) return {{home_name_key, ""}};
  const std::string readers = home.readers ? strings::join(*home.readers, "\n") : "";
  return {{home_name_key, home.name},
          {home_visibility_key, home.visibility},
          {home_id_key, home.id},
          {home_readers_key, readers.size() <= max_home_reader_bytes ? readers : ""}};
}

std::optional<NamespaceAccess> home_namespace_in(const Json& annotations) {
  const auto name = find_json_string(annotations, home_name_key);
  if (!name) return std::nullopt;
  NamespaceAccess home{*name, !name->empty(), json_string(annotations, home_visibility_key),
                       json_string(annotations, home_id_key), std::vector<std::string>()};
  const std::string readers = json_string(annotations, home_readers_key);
  for (const std::string_view reader : strings::split(readers, '\n')) home.readers->emplace_back(reader);
  return home;
}

Result<void> check_home_namespace(const NamespaceAccess& home, const NamespaceAccess& here, bool is_accepted) {
  const std::string remedy = "; if its readers may have the image, add --accept-namespaces " + here.name;
  if (!home.exists) {
    if (!here.exists || is_accepted) return {};
    return make_error(ErrorCode::precondition, "it was in no namespace, but " + here.name + " is one here" + remedy);
  }
  const std::string former = audience_of(home.visibility) == 0 ? "private" : home.visibility;
  const auto refused = [&](const std::string& reason) {
    return make_error(ErrorCode::precondition,
                      fmt::format("it belongs to the {} namespace {}, which {}", former, home.name, reason));
  };
  if (here.name != home.name)
    return refused("does not contain this repository; import the whole export, or use --name " + home.name + "/NAME");
  if (!here.exists)
    return refused("does not exist here or is hidden from you; first run: hansa namespaces create " + home.name);
  if (audience_of(here.visibility) > audience_of(former)) {
    return refused(
        fmt::format("is {} here; first run: hansa namespaces update {} --{}", here.visibility, home.name, former));
  }
  if (home.id.empty() || home.id == here.id || is_accepted) return {};
  const std::string other = first_other_reader(home, here);
  if (other.empty()) return {};
  return refused("is another namespace here, with " + other + remedy);
}

}  // namespace hansa::oci
