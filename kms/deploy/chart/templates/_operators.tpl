{{- /*
The operators of this release, as YAML: one, or those of .Values.operators with a shared configuration.
*/}}
{{- define "operators" -}}
{{- $config := required "give your operator.toml: --set-file config=operator.toml" .Values.config }}
{{- $list := list }}
{{- range $number, $operator := .Values.operators }}
{{- if and $operator (not ($operator | default dict).retired) }}
{{- $name := printf "%s-%s" $.Release.Name (toString $number) }}
{{- $own := $config }}
{{- range $key, $value := dict "address" $operator.address "public_url" $operator.url }}
{{- $line := printf "(?m)^%s = \"[^\"]*\"" $key }}
{{- if ne (len (regexFindAll $line $config -1)) 1 }}
{{- fail (printf "config: with operators, it needs exactly one line %s = \"…\" to fill in" $key) }}
{{- end }}
{{- $own = regexReplaceAllLiteral $line $own (printf "%s = %q" $key (required (printf "operators.%v lacks its address or url" $number) $value)) }}
{{- end }}
{{- $keys := dict "signing.key" (required "an operator lacks its signingKey" $operator.signingKey) "store.key" (required "an operator lacks its storeKey" $operator.storeKey) }}
{{- $list = append $list (dict "name" $name "config" $own "keys" $keys "keysSecret" $name "host" (urlParse $operator.url).hostname "maintenance" (or $operator.maintenance $.Values.maintenance)) }}
{{- end }}
{{- end }}
{{- if and (not $list) (regexMatch "(?m)^\\s*address\\s*=\\s*[\"']0x0{40}[\"']" $config) }}
{{- fail "config is a team's, but its operators are missing, so Helm would delete them: pass --values team/values.yaml, or --reuse-values" }}
{{- end }}
{{- if not .Values.operators }}
{{- $list = list (dict "name" .Release.Name "config" $config "keysSecret" .Values.keysSecret "host" .Values.ingress.host "maintenance" .Values.maintenance) }}
{{- end }}
{{- toYaml (dict "list" $list) }}
{{- end }}

{{- /*
The lines of a configuration that need a restart: all but the lists of guests, TCB floors and members,
which a running operator rereads.
*/}}
{{- define "fixedSettings" -}}
{{- $isLive := false }}
{{- range splitList "\n" . }}
{{- if regexMatch "^\\s*\\[" . }}
{{- $isLive = regexMatch "^\\s*\\[(\\[attestation\\.|attestation\\.minimum_tcb|\\[epoch\\.exact_members)" . }}
{{- end }}
{{- if not (or $isLive (regexMatch "^\\s*(#|$)" .)) }}
{{ . }}
{{- end }}
{{- end }}
{{- end }}
