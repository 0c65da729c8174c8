import { ACROSS_PARTITIONS, METRICS } from '../../src/observe/catalogue.js';
import { SECONDS_BUCKETS } from '../../src/observe/histogram.js';

/** The text of docs/metrics.md. */
export function generateMetricDocs(): string {
  const rows = Object.entries(METRICS).map(([name, { type, labels, help }]) => {
    const names = labels.map((label) => `\`${label}\``).join(', ');
    return [`\`${name}\``, type, names, help];
  });
  const partitionRows = (['highest', 'lowest'] as const).map((which) => {
    const names = Object.entries(ACROSS_PARTITIONS).filter(([, across]) => across === which);
    return [`the ${which}`, names.map(([name]) => `\`${name}\``).join(', ')];
  });
  return `# Metrics

This page lists the metrics that each replica exports. \`GET /metrics\` serves them in the Prometheus text format, and
\`GET /admin/metrics\` as JSON:

\`\`\`
$ curl -s http://127.0.0.1:8101/metrics | grep ^kvorum_raft_has_leader
kvorum_raft_has_leader{keyspace="default",replica="n1"} 1
\`\`\`

Every series has the label \`replica\`. Scrapes have no side effects, so all scrapers see the same values. Counters
start at 0 when the replica starts.

Thanos and similar systems often deduplicate series that differ only in a label named \`replica\`, which would merge
the replicas of a cluster. Give their label another name (\`--query.replica-label=prometheus_replica\`), or rename
this one with \`metric_relabel_configs\`.

Histograms have these upper bounds, in seconds: ${SECONDS_BUCKETS.join(', ')}.

\`promtool check metrics\` warns that the names \`kvorum_lamport_counter\` and \`kvorum_stable_counter\` include the type
"counter". They are gauges of a Lamport counter, and keep their names for existing dashboards and alerts.

## Keyspaces with several partitions

All partitions of a keyspace share one series, labelled with the keyspace. Its value is the sum over the partitions on
this replica, so \`kvorum_raft_is_leader\` is the number of partitions that the replica leads. These metrics are
aggregated differently:

${table([['shown', 'metrics'], ...partitionRows])}

So \`kvorum_raft_has_leader == 0\` and \`kvorum_raft_voters < 3\` find a single partition. \`GET /readyz?verbose\` names it.

## All metrics

${table([['name', 'type', 'labels', 'meaning'], ...rows])}
`;
}

/** Renders a Markdown table, aligned as the formatter does. */
function table(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_cell, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const lines = rows.map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`);
  lines.splice(1, 0, `| ${widths.map((width) => '-'.repeat(width)).join(' | ')} |`);
  return lines.join('\n');
}
