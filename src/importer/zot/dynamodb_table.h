// Reads one of the DynamoDB tables in which zot keeps its metadata. Their hash key is the string `TableKey`.
#pragma once

#include <memory>
#include <string>

#include "importer/zot/record_source.h"
#include "meta/dynamodb/client.h"

namespace hansa::importer::zot {

// Returns the key and the binary attribute `attribute` of each item that has one. The source fails with the errors of
// the client. It needs the permission dynamodb:Scan.
std::unique_ptr<RecordSource> dynamodb_table(std::unique_ptr<meta::dynamodb::Client> client, std::string table,
                                             std::string attribute);

}  // namespace hansa::importer::zot
