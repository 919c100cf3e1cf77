// The fields that several forms about namespaces share, each with the function that reads them.
import type { Namespace, Role, Visibility } from '../../api/namespaces';
import { Field, Select, textIn } from '../../components/Form';
import { visibilityTexts } from '../../components/VisibilityBadge';

export const roleRights: Record<Role, string> = {
  reader: 'pull',
  writer: 'pull and push',
  maintainer: 'pull, push, delete and describe',
  owner: 'also manage members and settings',
};

export function RoleField({ role = 'writer', forRobot = false }: { role?: Role; forRobot?: boolean }) {
  const offered = Object.entries(roleRights).filter(([name]) => !forRobot || name !== 'owner');
  return (
    <Field name="role" label="Role">
      <Select options={offered.map(([name, rights]) => [name, `${name}: ${rights}`])} initial={role} />
    </Field>
  );
}

export const roleIn = (fields: FormData) => fields.get('role') as Role;

export function GeneralFields({ namespace }: { namespace?: Namespace }) {
  return (
    <>
      <Field name="description" label="Description">
        <textarea rows={2} defaultValue={namespace?.description} />
      </Field>
      <Field name="visibility" label="Visibility">
        <Select options={Object.entries(visibilityTexts)} initial={namespace?.visibility} />
      </Field>
    </>
  );
}

export const generalIn = (fields: FormData) => ({
  description: textIn(fields, 'description'),
  visibility: fields.get('visibility') as Visibility,
});

const bytesPer = { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };

export function QuotaFields({ maxBytes }: { maxBytes?: number }) {
  const units = Object.values(bytesPer);
  const unit = maxBytes ? (units.find((bytes) => maxBytes >= bytes) ?? bytesPer.KiB) : bytesPer.GiB;
  return (
    <div class="field-row">
      <Field name="quota.maxBytes" label="Quota">
        <input
          type="number"
          min={0.001}
          step="any"
          placeholder="No limit"
          defaultValue={maxBytes ? String(maxBytes / unit) : ''}
        />
      </Field>
      <Field name="unit" label="Unit">
        <Select
          options={Object.entries(bytesPer).map(([name, bytes]) => [String(bytes), name])}
          initial={String(unit)}
        />
      </Field>
    </div>
  );
}

export function quotaIn(fields: FormData) {
  const maxBytes = Math.round(Number(fields.get('quota.maxBytes')) * Number(fields.get('unit')));
  return maxBytes > 0 ? { maxBytes } : null;
}
