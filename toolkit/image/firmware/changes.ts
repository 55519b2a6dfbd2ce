/**
 * Everything in which our firmware differs from edk2's AmdSevX64 platform: it has only the modules
 * listed here, our boot manager, and a few edits. Any change here changes the firmware's hash.
 * @module
 */

export const PLATFORM = 'OvmfPkg/AmdSev/AmdSevX64'
/** Our boot manager's files, and where they go in edk2's tree. */
export const BOOT_MANAGER = { folder: 'CryptoPkg', files: ['VerifiedBoot.c', 'VerifiedBoot.inf'] }

/**
 * By the name of each module's .inf file. None of them drives a disk, network, keyboard, display,
 * flash memory, TPM or random number device, passes on SMBIOS tables, or resumes from sleep.
 */
const MODULES = new Set(
  [
    // From reset to validated memory.
    'ResetVector SecMain PeiMain Pcd PlatformPei DxeIpl CpuMpPei SecretPei',
    'ReportStatusCodeRouterPei StatusCodeHandlerPei',
    // The services that UEFI requires. The console has no device behind it.
    'DxeMain RuntimeDxe SecurityStubDxe DevicePathDxe CpuIo2Dxe CpuDxe LocalApicTimerDxe Metronome',
    'ResetSystemRuntimeDxe PcatRealTimeClockRuntimeDxe WatchdogTimer MonotonicCounterRuntimeDxe',
    'CapsuleRuntimeDxe ConSplitterDxe ReportStatusCodeRouterRuntimeDxe StatusCodeHandlerRuntimeDxe',
    // Variables, which start empty and live in private memory.
    'Fvb FaultTolerantWriteDxe VariableRuntimeDxe',
    // SEV-SNP, PCI addresses and ACPI tables.
    'AmdSevDxe IoMmuDxe PciHostBridgeDxe PciBusDxe PciHotPlugInit IncompatiblePciDeviceSupport',
    'AcpiTableDxe AcpiPlatformDxe',
  ].flatMap((names) => names.split(' ')),
)

type Edit = { file: string; find: string; put: string }

const before = (file: string, find: string, added: string): Edit => ({
  file,
  find,
  put: `${added}\n${find}`,
})

const EDITS: readonly Edit[] = [
  // Our boot manager takes the place of edk2's. It needs no GRUB.
  ...[
    { file: `${PLATFORM}.dsc`, find: 'MdeModulePkg/Universal/BdsDxe/BdsDxe.inf' },
    { file: `${PLATFORM}.fdf`, find: 'MdeModulePkg/Universal/BdsDxe/BdsDxe.inf' },
  ].map((place) => ({ ...place, put: 'CryptoPkg/VerifiedBoot.inf' })),
  { file: `${PLATFORM}.dsc`, find: 'PREBUILD', put: '# PREBUILD' },

  // Assertions stay in, and stop the machine. Only errors are printed, without the build's folder.
  {
    file: `${PLATFORM}.dsc`,
    find: '= -DMDEPKG_NDEBUG',
    put: '= -g0 -ffile-prefix-map=$(WORKSPACE)/=',
  },
  {
    file: `${PLATFORM}.dsc`,
    find: 'PcdDebugPropertyMask|0x2F',
    put: 'PcdDebugPropertyMask|0x23\ngEfiMdePkgTokenSpaceGuid.PcdFixedDebugPrintErrorLevel|0x80000000',
  },

  // Each module reserves room for its file's path, so that path's length would change the firmware.
  before(
    'BaseTools/Source/C/GenFw/GenFw.c',
    'if (!ConvertElf(&FileBuffer, &FileLength)) {',
    'mInImageName = "module";',
  ),

  // No option ROM is read.
  {
    file: 'MdeModulePkg/Bus/Pci/PciBusDxe/PciEnumeratorSupport.c',
    find: 'GetOpRomInfo (PciIoDevice);',
    put: '',
  },

  // Every boot is a cold boot.
  { file: 'OvmfPkg/Sec/SecMain.c', find: '= IsS3Resume ();', put: '= FALSE && IsS3Resume ();' },
  { file: 'OvmfPkg/PlatformPei/Platform.c', find: 'PlatformCmosRead8 (0xF) == 0xFE', put: 'FALSE' },

  // The host describes the machine. Accept only a Q35 whose memory holds the firmware and leaves room
  // for PCI, with a bounded number of vCPUs. The size of that memory is read only once.
  before(
    'OvmfPkg/PlatformPei/Platform.c',
    'AddressWidthInitialization (PlatformInfoHob);',
    `ASSERT (PlatformInfoHob->HostBridgeDevId == INTEL_Q35_MCH_DEVICE_ID);
     PlatformGetSystemMemorySizeBelow4gb (PlatformInfoHob);
     ASSERT (PlatformInfoHob->LowMemory >= SIZE_256MB && PlatformInfoHob->LowMemory <= 3U * SIZE_1GB);
     ASSERT (PlatformInfoHob->LowMemory % SIZE_4KB == 0);`,
  ),
  before(
    'OvmfPkg/PlatformPei/Platform.c',
    'PublishPeiMemory (PlatformInfoHob);',
    'ASSERT (PlatformInfoHob->PcdCpuMaxLogicalProcessorNumber <= 1024);',
  ),
  before(
    'OvmfPkg/Library/PlatformInitLib/MemDetect.c',
    'Status = PlatformScanE820 (PlatformGetLowMemoryCB, PlatformInfoHob);',
    'if (PlatformInfoHob->LowMemory > 0) return;',
  ),

  // AMD's mitigation of CVE-2024-36331: read both ends of each page after validating it, which evicts
  // stale cache lines.
  {
    file: 'OvmfPkg/Library/BaseMemEncryptSevLib/X64/SnpPageStateChangeInternal.c',
    find: 'if (State == SevSnpPagePrivate) {\n      AmdSvsmSnpPvalidate (Info);',
    put: `if (State == SevSnpPagePrivate) {
      AmdSvsmSnpPvalidate (Info);
      for ( ; BaseAddress < NextAddress; BaseAddress += EFI_PAGE_SIZE) {
        (VOID)*(volatile UINT8 *)(UINTN)BaseAddress;
        (VOID)*(volatile UINT8 *)(UINTN)(BaseAddress + EFI_PAGE_MASK);
      }`,
  },
]

/** @returns The new text of each changed file, by its path in edk2's tree. */
export function changeSource(read: (file: string) => string): Map<string, string> {
  const files = new Map<string, string>()
  const current = (file: string): string => files.get(file) ?? read(file).replaceAll('\r\n', '\n')
  for (const { file, find, put } of EDITS) {
    const parts = current(file).split(find)
    if (parts.length !== 2) throw new Error(`${file} has "${find}" ${parts.length - 1} times`)
    files.set(file, parts.join(put))
  }
  const [settings, components = ''] = current(`${PLATFORM}.dsc`).split(/^(?=\[Components\])/m)
  files.set(`${PLATFORM}.dsc`, settings + keepListedModules(components))
  files.set(`${PLATFORM}.fdf`, keepListedModules(current(`${PLATFORM}.fdf`)))
  return files
}

/** Drops each other module with its block of settings, and the included lists of modules. */
function keepListedModules(text: string): string {
  const module = /^ *(?:INF +(?:RuleOverride=\w+ +)?)?[\w/]+\/(\w+)\.inf\b *(?:\{[^}]*\})?/gm
  return text
    .replace(/^!include .*\/(?:OvmfTpm|OvmfRng|Shell)\w+\.(?:dsc|fdf)\.inc$/gm, '')
    .replace(module, (entry, name) => (MODULES.has(name) || name === 'VerifiedBoot' ? entry : ''))
}
