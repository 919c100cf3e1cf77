#include "app/server/last_contact.h"

#include <chrono>
#include <nlohmann/json.hpp>

#include "net/pki/files.h"

namespace hansa::server {
namespace {

constexpr const char* last_contact_file = "/last-contact.json";

}  // namespace

std::optional<LastContact> read_last_contact(io::Disk& disk, const std::string& directory) {
  auto json = nlohmann::json::parse(pki::read_file(disk, directory + last_contact_file).value_or(""), nullptr, false);
  if (!json.is_object() || !json["cluster"].is_string() || !json["places"].is_string() ||
      !json["at_ms"].is_number_unsigned() || !json["revision"].is_number_unsigned()) {
    return std::nullopt;
  }
  return LastContact{.cluster = json["cluster"].get<std::string>(),
                     .places = json["places"].get<std::string>(),
                     .at = io::WallTime(std::chrono::milliseconds(json["at_ms"].get<std::int64_t>())),
                     .revision = json["revision"].get<std::uint64_t>()};
}

Result<void> write_last_contact(io::Disk& disk, const std::string& directory, const LastContact& contact) {
  const auto at = std::chrono::floor<std::chrono::milliseconds>(contact.at.time_since_epoch());
  const nlohmann::json json = {
      {"cluster", contact.cluster}, {"places", contact.places}, {"at_ms", at.count()}, {"revision", contact.revision}};
  return pki::replace_file(disk, directory + last_contact_file,
                           json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace), io::OpenMode::create);
}

}  // namespace hansa::server
