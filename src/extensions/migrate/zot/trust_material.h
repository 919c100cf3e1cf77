// Reads the cosign keys and notation certificates that were uploaded to zot. zot keeps them in AWS Secrets Manager if
// its cache driver is DynamoDB, and otherwise in its root directory, also when the images are in a bucket.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/io/task.h"
#include "base/result.h"
#include "extensions/trust/keys.h"
#include "net/aws/environment.h"
#include "net/cloud/driver_ports.h"

namespace hansa::importer::zot {

inline constexpr std::size_t max_trust_entries = 1000;  // Files or secrets of one store.

struct TrustEntry {
  std::string location;         // A path or the name of a secret.
  Result<std::string> content;  // An error here concerns only this entry, and another attempt would not help.
};

// Returns the files of `store` below zot's root directory. Blocks.
Result<std::vector<TrustEntry>> read_trust_files(io::Disk& disk, const std::string& root, trust::Store store);

// Returns the secrets of `store`. zot takes the region and the endpoint from its cache driver. `ports` must outlive the
// task, which blocks while it reads the AWS profile files.
io::Task<Result<std::vector<TrustEntry>>> read_trust_secrets(const cloud::DriverPorts& ports, aws::Setting region,
                                                             aws::Setting endpoint, trust::Store store);

}  // namespace hansa::importer::zot
